/** What file systems, file servers, desktops and the consoles of stores put into a folder by themselves. */
const systemEntries = new RegExp(
  `^(?:${[
    String.raw`lost\+found|\.Trash(?:-\d+)?|\.directory|a?quota\.(?:user|group)|\.nfs[0-9a-f]+|\.fuse_hidden[0-9a-f]+`,
    String.raw`[.~#]snapshots?|\.snap|\.zfs|\.ckpt|[.#@]recycle|@eaDir|@Recently-Snapshot|\.stfolder`,
    String.raw`System Volume Information|\$RECYCLE\.BIN|RECYCLER|FOUND\.\d{3}|Thumbs\.db|desktop\.ini`,
    String.raw`\.DS_Store|\._.*|\.Trashes|\.fseventsd|\.(?:Spotlight|DocumentRevisions)-V100|\.TemporaryItems`,
    String.raw`\.VolumeIcon\.icns|\.metadata_never_index|\.apdisk|\.AppleDouble|\.com\.apple\.timemachine\..*`,
    String.raw`.*_\$folder\$|\.bzEmpty|\.emptyFolderPlaceholder|\.keep|\.gitkeep`,
  ].join("|")})$`,
  "i",
);

/** Whether a folder with nothing but this entry is empty to its user. The entry may well be unreadable. Pure. */
export const isSystemEntry = (name: string): boolean => systemEntries.test(name);
