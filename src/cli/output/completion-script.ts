export const shells = ["bash", "zsh", "fish"] as const;
export type Shell = (typeof shells)[number];

/**
 * Scripts that make a shell ask `relight __complete` for candidates, so they need no update when commands change. The
 * first line of the answer is the kind of candidates: words, paths, or files and directories, which the shell finds
 * itself.
 */
export const completionScripts: Readonly<Record<Shell, string>> = {
  // bash inserts a candidate as it is, so the script quotes it: a name may hold shell syntax.
  // bash breaks words at "=" and ":", so the script splits the line itself and removes what is before those.
  bash: `_relight() {
  local line="\${COMP_LINE:0:COMP_POINT}" words kind word found=() before=""
  read -a words <<< "$line"
  [[ "$line" == *[[:space:]] ]] && words+=("")
  [[ -z "$line" ]] && words=("\${COMP_WORDS[@]:0:COMP_CWORD+1}")
  local typed="\${words[\${#words[@]}-1]}"
  [[ "$typed" == *[=:]* ]] && before="\${typed%"\${typed##*[=:]}"}"
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\\t' read -r word _; do found+=("\${word#"$before"}"); done
  } < <("\${COMP_WORDS[0]/#\\~/$HOME}" __complete "\${words[@]:1}" 2>/dev/null)
  case "$kind" in
    files | directories)
      compopt -o filenames 2>/dev/null
      local action=-f
      [[ "$kind" == directories ]] && action=-d
      while IFS= read -r word; do COMPREPLY+=("$word"); done < <(compgen "$action" -- "\${typed#"$before"}") ;;
    paths)
      compopt -o filenames 2>/dev/null
      COMPREPLY=("\${found[@]%/}") ;;
    *) for word in "\${found[@]}"; do printf -v word %q "$word"; COMPREPLY+=("$word"); done ;;
  esac
}
complete -F _relight relight
`,
  zsh: `#compdef relight
_relight() {
  local kind word about
  local -a found described
  {
    read -r kind
    while IFS=$'\\t' read -r word about; do
      found+=("$word")
      described+=("\${word//:/\\\\:}\${about:+:$about}")
    done
  } < <("\${(Q)words[1]/#\\~/$HOME}" __complete "\${(Q@)words[2,CURRENT]}" 2>/dev/null)
  case "$kind" in
    files) _files ;;
    directories) _files -/ ;;
    paths) compadd -f -- "\${found[@]%/}" ;;
    *) (( $#found )) && _describe relight described ;;
  esac
}
if [[ "$funcstack[1]" == _relight ]]; then
  _relight "$@"
else
  (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
  compdef _relight relight
fi
`,
  fish: `function __relight_complete
  set -l typed (commandline -ct)
  set -l words (commandline -opc)
  set -l found ($words[1] __complete $words[2..-1] "$typed" 2>/dev/null)
  switch "$found[1]"
    case files
      __fish_complete_path "$typed"
    case directories
      __fish_complete_directories "$typed"
    case '*'
      printf '%s\\n' $found[2..-1]
  end
end
complete -c relight -f -a '(__relight_complete)'
`,
};
