/** Where the one file has the clients of the clouds, each as one bundle. */
export const clientsDirectory = "dist/clients";

export const clientFile = (name: string): string => `${name.replace("/", "-")}.js`;
