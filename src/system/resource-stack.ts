/**
 * Disposes of the last resource first. If several fail, `AsyncDisposableStack` throws a `SuppressedError`, which would
 * hide the error code that callers branch on.
 */
export class ResourceStack implements AsyncDisposable {
  #resources: (AsyncDisposable | Disposable | undefined)[] = [];

  use<Resource extends AsyncDisposable | Disposable | undefined>(resource: Resource): Resource {
    this.#resources.push(resource);
    return resource;
  }

  defer(dispose: () => unknown): void {
    this.use({ [Symbol.asyncDispose]: async () => void (await dispose()) });
  }

  /** Hands all resources over to a new stack. */
  move(): ResourceStack {
    const moved = new ResourceStack();
    moved.#resources = this.#resources.splice(0);
    return moved;
  }

  /** Disposes of all resources, also after a failure. Then throws the first error. */
  async disposeAsync(): Promise<void> {
    const errors: unknown[] = [];
    for (const resource of this.#resources.splice(0).reverse()) {
      try {
        await using _disposed = resource;
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disposeAsync();
  }
}
