/** The demos have only made-up data, so they may use the unofficial build on PyPI, which is quicker than a Go build. */
export function allowPypiServer(): void {
  process.env.RELIGHT_SERVER_SOURCES ||= "release,pypi,go";
}
