/**
 * How a lock is acquired. Without any option, the client tries once for an exclusive lock.
 * @typedef {object} Options
 * @property {number} [waitMs] How long to wait in the queue of the lock. It may be Infinity.
 * @property {number} [ttlMs] The time of the lease, from 1 second to 24 hours. The default is 30 seconds.
 * @property {number} [lockDelayMs] If the lock is lost, nobody gets it for this time.
 * @property {number | 'shared'} [slots] How many holders may share the lock.
 * @property {string} [note] Up to 255 bytes for people.
 * @property {AbortSignal | null} [signal] Ends the wait. Later, it aborts the signal of the work.
 */
/**
 * What the work gets.
 * @typedef {object} Lock
 * @property {number} token The fencing token, which is higher than that of each earlier grant.
 * @property {AbortSignal} signal Tells the work to stop. If the lock is lost, its reason is a LostError.
 * @property {() => boolean} isHeld Reads the clock. So it is also right in code that keeps timers from firing.
 */
/** Says why work has not run, or has not run under its lock until the end. */
export class DlockError extends Error {
    /**
     * @param {string} lock
     * @param {string} message
     * @param {{ cause?: unknown }} [options]
     */
    constructor(lock: string, message: string, options?: {
        cause?: unknown;
    } | undefined);
    /** The name of the lock. */
    lock: string;
}
/** Another client holds the lock, or held it until the wait was over. */
export class HeldError extends DlockError {
}
/** The lock has ended before the work, or may have. If the work has thrown another error, that is the cause. */
export class LostError extends DlockError {
}
/** dlock-web or its cluster did not answer in time. The work has not begun. */
export class NoAnswerError extends DlockError {
}
/** The request is invalid, or a rule or a limit forbids it. */
export class RefusedError extends DlockError {
}
/** Keeps its connections to one dlock-web. They do not keep the process alive. */
export class Dlock {
    /** @param {string} server A URL such as http://127.0.0.1:7480, or the absolute path of a Unix socket. */
    constructor(server: string);
    /** @private */
    private gateway;
    /**
     * Acquires the lock, calls the work, and releases the lock when the work has settled.
     * If the lock did not last until then, this rejects with a LostError, whatever the work has returned.
     * @template T
     * @param {string} name
     * @param {Options} options
     * @param {(lock: Lock) => T | Promise<T>} work
     * @returns {Promise<T>}
     */
    withLock<T>(name: string, options: Options, work: (lock: Lock) => T | Promise<T>): Promise<T>;
}
/**
 * How a lock is acquired. Without any option, the client tries once for an exclusive lock.
 */
export type Options = {
    /**
     * How long to wait in the queue of the lock. It may be Infinity.
     */
    waitMs?: number | undefined;
    /**
     * The time of the lease, from 1 second to 24 hours. The default is 30 seconds.
     */
    ttlMs?: number | undefined;
    /**
     * If the lock is lost, nobody gets it for this time.
     */
    lockDelayMs?: number | undefined;
    /**
     * How many holders may share the lock.
     */
    slots?: number | "shared" | undefined;
    /**
     * Up to 255 bytes for people.
     */
    note?: string | undefined;
    /**
     * Ends the wait. Later, it aborts the signal of the work.
     */
    signal?: AbortSignal | null | undefined;
};
/**
 * What the work gets.
 */
export type Lock = {
    /**
     * The fencing token, which is higher than that of each earlier grant.
     */
    token: number;
    /**
     * Tells the work to stop. If the lock is lost, its reason is a LostError.
     */
    signal: AbortSignal;
    /**
     * Reads the clock. So it is also right in code that keeps timers from firing.
     */
    isHeld: () => boolean;
};
