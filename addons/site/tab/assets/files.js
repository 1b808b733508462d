// The agent's data folder, in the browser's IndexedDB. Go's package os calls it as it would call Node's "fs".
// A file is in memory while it is open, and is stored when it is synced or closed. A name changes in one transaction.
// Large downloads are stored as Blobs instead, so that they can be read a part at a time.

/**
 * @typedef {{id: string, size: number, changed: number, folder: boolean}} Entry what a name stands for
 * @typedef {{entry: Entry, bytes: Uint8Array<ArrayBuffer>, blob?: BlobReader, dirty: boolean, users: number}} File
 */

const constants = { O_WRONLY: 1, O_RDWR: 2, O_CREAT: 64, O_EXCL: 128, O_TRUNC: 512, O_APPEND: 1024, O_DIRECTORY: 65536 };

/** @param {string} code */
const failure = (code) => Object.assign(new Error(code), { code });

/** @type {Set<Promise<unknown>>} Operations that the browser has not finished, oldest first. */
const unfinished = new Set();

/** @type {<T>(operation: Promise<T>) => Promise<T>} */
export function track(operation) {
  unfinished.add(operation);
  return operation.finally(() => unfinished.delete(operation));
}

/** Resolves when the oldest operation has ended, which shows that the browser's storage is responding. */
export const responding = () => Promise.allSettled([unfinished.values().next().value]);

/** @type {<T>(request: IDBRequest<T>) => Promise<T>} */
const answer = (request) => track(new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
}));

/** @type {(path: string, size: number) => boolean} */
const isLargeDownload = (path, size) => size > 32 << 20 && path.includes("/cache/");
const readAhead = 4 << 20;

class BlobReader {
  #blob;
  #from = 0;
  #bytes = new Uint8Array();

  /** @param {Blob} blob */
  constructor(blob) {
    this.#blob = blob;
  }

  /** @type {(from: number, to: number) => Promise<Uint8Array<ArrayBuffer>>} */
  async read(from, to) {
    if (from < this.#from || to > this.#from + this.#bytes.length) {
      this.#bytes = new Uint8Array(await track(this.#blob.slice(from, Math.max(to, from + readAhead)).arrayBuffer()));
      this.#from = from;
    }
    return this.#bytes.subarray(from - this.#from, Math.max(from, to) - this.#from);
  }
}

class Files {
  /** @type {Map<string, File>} by id */
  #opened = new Map();
  /** @type {Map<number, {file: File, at: number}>} */
  #handles = new Map();
  #lastHandle = 2;
  #db;
  #entries;

  /**
   * @param {IDBDatabase} db
   * @param {Map<string, Entry>} entries by path
   */
  constructor(db, entries) {
    this.#db = db;
    this.#entries = entries.set("/", { id: "", size: 0, changed: 0, folder: true });
  }

  /** @param {(names: IDBObjectStore, contents: IDBObjectStore) => void} change */
  #commit(change, durable = false) {
    const t = this.#db.transaction(["names", "contents"], "readwrite", { durability: durable ? "strict" : "relaxed" });
    change(t.objectStore("names"), t.objectStore("contents"));
    return track(new Promise((resolve, reject) => {
      t.oncomplete = resolve;
      t.onabort = () => reject(t.error);
    }));
  }

  /** @param {string} path */
  #find(path) {
    const entry = this.#entries.get(path);
    if (!entry) throw failure("ENOENT");
    return entry;
  }

  /** @param {number} fd */
  #handle(fd) {
    const handle = this.#handles.get(fd);
    if (!handle) throw failure("EBADF");
    return handle;
  }

  /** @type {(path: string, folder: boolean) => Entry} */
  #create(path, folder) {
    if (this.#entries.has(path)) throw failure("EEXIST");
    this.#find(path.slice(0, path.lastIndexOf("/")) || "/");
    const entry = { id: crypto.randomUUID(), size: 0, changed: Date.now(), folder };
    this.#entries.set(path, entry);
    return entry;
  }

  /** @type {(file: File, durable: boolean) => Promise<void>} */
  async #store(file, durable) {
    const { entry } = file, path = file.dirty && [...this.#entries].find(([, named]) => named === entry)?.[0];
    if (!path) return; // it is unchanged, or was removed
    file.dirty = false;
    await this.#commit((names, contents) => {
      names.put(entry, path);
      const bytes = file.bytes.subarray(0, entry.size);
      contents.put(isLargeDownload(path, entry.size) ? new Blob([bytes]) : bytes.slice(), entry.id);
    }, durable);
  }

  /** @type {(file: File, size: number) => void} */
  #resize(file, size) {
    if (size > file.bytes.length) {
      const longer = new Uint8Array(Math.max(size, 2 * file.bytes.length));
      longer.set(file.bytes);
      file.bytes = longer;
    }
    file.bytes.fill(0, size, file.entry.size);
    Object.assign(file.entry, { size, changed: Date.now() });
    file.dirty = true;
  }

  /** @param {Entry} entry */
  static describe({ folder, size, changed }) {
    const zeros = { dev: 0, ino: 0, nlink: 1, uid: 0, gid: 0, rdev: 0, blksize: 0, blocks: 0 };
    return { ...zeros, mode: folder ? 0o40700 : 0o100600, size, atimeMs: changed, mtimeMs: changed, ctimeMs: changed, isDirectory: () => folder };
  }

  /** @type {Record<string, (...args: any[]) => unknown>} */
  calls = {
    open: async (path, flags) => {
      const made = Boolean(flags & constants.O_EXCL || flags & constants.O_CREAT && !this.#entries.has(path));
      const entry = made ? this.#create(path, false) : this.#find(path);
      if (flags & constants.O_DIRECTORY && !entry.folder) throw failure("ENOTDIR");
      const stored = entry.size > 0 && !this.#opened.has(entry.id) &&
        await answer(this.#db.transaction("contents").objectStore("contents").get(entry.id));
      const content = stored instanceof Blob ? { bytes: new Uint8Array(), blob: new BlobReader(stored) } : { bytes: stored || new Uint8Array() };
      const file = this.#opened.get(entry.id) ?? { entry, ...content, dirty: made, users: 0 };
      if (file.blob && flags & (constants.O_WRONLY | constants.O_RDWR)) { // an interrupted download continues
        Object.assign(file, { bytes: await file.blob.read(0, entry.size), blob: undefined });
      }
      this.#opened.set(entry.id, file);
      file.users++;
      if (flags & constants.O_TRUNC) this.#resize(file, 0);
      this.#handles.set(++this.#lastHandle, { file, at: flags & constants.O_APPEND ? entry.size : 0 });
      return this.#lastHandle;
    },
    close: async (fd) => {
      const { file } = this.#handle(fd);
      this.#handles.delete(fd);
      if (--file.users === 0) this.#opened.delete(file.entry.id);
      await this.#store(file, false);
    },
    read: async (fd, into, offset, length, position) => {
      const handle = this.#handle(fd), from = position ?? handle.at, { bytes, blob, entry } = handle.file;
      const to = Math.min(from + length, entry.size), part = blob ? await blob.read(from, to) : bytes.subarray(from, to);
      into.set(part, offset);
      if (position === null) handle.at += part.length;
      return part.length;
    },
    write: (fd, from, offset, length, position) => {
      if (fd <= 2) return globalThis.fs.writeSync(fd, from);
      const handle = this.#handle(fd), at = position ?? handle.at;
      this.#resize(handle.file, Math.max(handle.file.entry.size, at + length));
      handle.file.bytes.set(from.subarray(offset, offset + length), at);
      if (position === null) handle.at += length;
      return length;
    },
    fsync: (fd) => this.#store(this.#handle(fd).file, true), // a folder's names are on the disk already
    ftruncate: (fd, size) => this.#resize(this.#handle(fd).file, size),
    fchmod: () => {},
    fstat: (fd) => Files.describe(this.#handle(fd).file.entry),
    stat: (path) => Files.describe(this.#find(path)),
    lstat: (path) => Files.describe(this.#find(path)),
    utimes: (path, _, seconds) => this.#find(path).changed = 1000 * seconds, // it orders the cache, and may be lost
    mkdir: (path) => {
      const entry = this.#create(path, true);
      return this.#commit((names) => names.put(entry, path));
    },
    readdir: (path) => {
      const inside = path === "/" ? path : `${path}/`;
      return [...this.#entries.keys()].filter((p) => p.startsWith(inside)).map((p) => p.slice(inside.length)).filter((name) => /^[^/]+$/.test(name));
    },
    rename: (from, to) => {
      const entry = this.#find(from), replaced = this.#entries.get(to);
      if (entry.folder) throw failure("EISDIR"); // the agent renames no folder
      this.#entries.delete(from);
      this.#entries.set(to, entry);
      return this.#commit((names, contents) => {
        names.delete(from);
        names.put(entry, to);
        if (replaced) contents.delete(replaced.id);
      }, true);
    },
    unlink: (path) => {
      if (this.#find(path).folder) throw failure("EISDIR");
      return this.#remove(path);
    },
    rmdir: (path) => {
      if (!this.#find(path).folder) throw failure("ENOTDIR");
      if ([...this.#entries.keys()].some((p) => p.startsWith(`${path}/`))) throw failure("ENOTEMPTY");
      return this.#remove(path);
    },
  };

  /** @param {string} path */
  #remove(path) {
    const { id } = this.#find(path);
    this.#entries.delete(path);
    return this.#commit((names, contents) => {
      names.delete(path);
      contents.delete(id);
    });
  }
}

/** Gives Go its files. The caller must be the only one to have them. */
export async function mount() {
  const opening = indexedDB.open("sheaf", 1);
  opening.onupgradeneeded = () => ["names", "contents"].forEach((store) => opening.result.createObjectStore(store));
  const db = await answer(opening), names = db.transaction("names").objectStore("names");
  const [paths, entries] = await Promise.all([answer(names.getAllKeys()), answer(names.getAll())]);
  const files = new Files(db, new Map(paths.map((path, i) => [String(path), entries[i]])));
  globalThis.fs.constants = constants;
  for (const [name, call] of Object.entries(files.calls)) {
    globalThis.fs[name] = (/** @type {any[]} */ ...args) => {
      const done = args.pop();
      const plain = args.map((arg) => typeof arg === "string" ? arg.replace(/(?<=.)\/$/, "") : arg); // a folder's path may end with a slash
      (async () => call(...plain))().then((result) => done(null, result), (error) => {
        done(typeof error?.code === "string" ? error : failure(error?.name === "QuotaExceededError" ? "ENOSPC" : "EIO"));
      });
    };
  }
}
