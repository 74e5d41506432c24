package dlock;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Holds locks of a dlock cluster, through dlock-web(8). The guide is dlock-clients(7).
 *
 * <pre>{@code
 * Dlock dlock = new Dlock("http://127.0.0.1:7480");
 * try (Dlock.Lock lock = dlock.lock("shop/deploy").waitUpTo(Duration.ofMinutes(1)).acquire()) {
 *     deploy(lock.token());
 * }
 * }</pre>
 *
 * <p>A lock is a lease: it expires unless it is renewed. A holder that is cut off gets no answer, so it must notice by
 * its own clock that its time is running out. Its thread is then interrupted, before another client can get the lock.
 *
 * <p>Any number of threads may share one instance. It needs no closing, and does not keep the JVM alive.
 */
public final class Dlock {
    /** A wait that ends only with the lock, or with an interrupt. */
    public static final Duration FOREVER = Duration.ofDays(365_000);

    private static final long PATIENCE_MS = 12_000; // for an answer. After 10 s, dlock-web says why it has none
    private static final long RETRY_PAUSE_MS = 200;
    private static final long LONGEST_WAIT_MS = 3_600_000; // that one request may ask for
    private static final long SHORTEST_RELEASE_MS = 1_000;
    private static final long LONGEST_WITHDRAWAL_MS = 3_000; // it delays a caller who was interrupted

    // Not the common pool, because busy work in that pool would hold up the renewals.
    private static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "dlock");
        thread.setDaemon(true);
        return thread;
    });

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();
    private final String server;
    private final String login;

    /**
     * Makes a client, which connects when it is first used.
     *
     * @param server a URL such as {@code http://127.0.0.1:7480}. Java's HTTP client cannot use a Unix socket
     */
    public Dlock(String server) {
        // An "@" in the path is the sign of a password with a slash. A part of that password would be taken for the host.
        if (!server.matches("https?://[^/?#]+(/[^@?#]*)?")) {
            throw new IllegalArgumentException(
                    "the server must be an http or https URL with any password percent-encoded. Java cannot use the Unix socket");
        }
        this.server = server.replaceAll("/+$", "");
        this.login = URI.create(server).getUserInfo();
    }

    /**
     * Begins a request. Without options, it tries once for an exclusive lock.
     *
     * @param name the name of the lock
     * @return the request, which {@link Request#acquire()} sends
     */
    public Request lock(String name) {
        return new Request(name);
    }

    /**
     * Tells whether a try-with-resources statement has ended because its lock was lost. If its block throws, for
     * example an {@link InterruptedException}, Java attaches the {@link LostException} to that as a suppressed one.
     *
     * @param thrown what the statement has thrown
     * @return true if it is a {@link LostException}, or has suppressed one, or if that holds for one of its causes
     */
    public static boolean wasLost(Throwable thrown) {
        Set<Throwable> seen = new HashSet<>(); // causes can form a circle
        for (Throwable each = thrown; each != null && seen.add(each); each = each.getCause()) {
            if (each instanceof LostException || Stream.of(each.getSuppressed()).anyMatch(LostException.class::isInstance)) {
                return true;
            }
        }
        return false;
    }

    // --- errors ---

    /** Says why work has not run, or has not run under its lock until the end. */
    public abstract static class DlockException extends Exception {
        private static final long serialVersionUID = 1;

        private DlockException(String message) {
            super(message);
        }
    }

    /** Another client holds the lock, or held it until the wait was over. */
    public static final class HeldException extends DlockException {
        private static final long serialVersionUID = 1;

        private HeldException(String lock, String detail) {
            super(lock + " is held: " + detail);
        }
    }

    /** The lock has ended before the work, or may have. */
    public static final class LostException extends DlockException {
        private static final long serialVersionUID = 1;

        private LostException(String lock, String detail) {
            super(lock + " is lost: " + detail);
        }
    }

    /** dlock-web or its cluster did not answer in time. The work has not begun. */
    public static final class NoAnswerException extends DlockException {
        private static final long serialVersionUID = 1;

        private NoAnswerException(String lock, String detail) {
            super("no answer about " + lock + ": " + detail);
        }
    }

    /** The request is invalid, or a rule or a limit forbids it. */
    public static final class RefusedException extends DlockException {
        private static final long serialVersionUID = 1;

        private RefusedException(String lock, String detail) {
            super(lock + " is refused: " + detail);
        }
    }

    // --- acquiring ---

    /** Describes how a lock is acquired. */
    public final class Request {
        private final String name;
        private final Map<String, Object> fields = new LinkedHashMap<>();
        private long waitMs;

        private Request(String name) {
            this.name = name;
        }

        /**
         * Waits in the queue of the lock if it is held.
         *
         * @param wait how long, or {@link Dlock#FOREVER}
         * @return this request
         */
        public Request waitUpTo(Duration wait) {
            waitMs = Math.max(0, (wait.compareTo(FOREVER) < 0 ? wait : FOREVER).toMillis());
            return this;
        }

        /**
         * Sets the time of the lease. The default is 30 seconds.
         *
         * @param ttl from 1 second to 24 hours
         * @return this request
         */
        public Request ttl(Duration ttl) {
            return with("ttl_ms", ttl.toMillis());
        }

        /**
         * Keeps everybody from getting the lock for a while after it is lost.
         *
         * @param delay up to 10 minutes
         * @return this request
         */
        public Request lockDelay(Duration delay) {
            return with("lock_delay_ms", delay.toMillis());
        }

        /**
         * Lets several holders share the lock. All of them must ask for the same number.
         *
         * @param slots from 1 to 4096
         * @return this request
         */
        public Request slots(int slots) {
            return with("slots", slots);
        }

        /**
         * Lets any number of readers share the lock.
         *
         * @return this request
         */
        public Request shared() {
            return with("slots", "shared");
        }

        /**
         * Adds a text for people, which {@code dlockctl show} prints.
         *
         * @param note up to 255 bytes
         * @return this request
         */
        public Request note(String note) {
            return with("note", note);
        }

        private Request with(String field, Object value) {
            fields.put(field, value);
            return this;
        }

        /**
         * Acquires the lock, and renews it until it is closed. If it is lost, the calling thread is interrupted.
         *
         * @return the lock, which the caller must close
         * @throws DlockException if the caller has not got the lock. The subclass says why
         * @throws InterruptedException if the thread is interrupted. It has then left the queue
         */
        public Lock acquire() throws DlockException, InterruptedException {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            // Each repetition of the PUT has the same holder, so it finds the grant of an earlier one.
            String holder = UUID.randomUUID().toString();
            Answer answer;
            try {
                answer = await(holder);
            } catch (InterruptedException interrupt) {
                withdraw(holder);
                throw interrupt;
            }

            if (answer.isGrant()) {
                return new Lock(name, answer).start();
            }
            if (answer.status == 409) {
                throw new HeldException(name, answer.detail());
            }
            if (answer.isFinal()) {
                throw new RefusedException(name, answer.detail());
            }
            throw new NoAnswerException(name, answer.detail());
        }

        private Answer put(String holder, long waitLeftMs, long endAt) throws InterruptedException {
            Map<String, Object> body = new LinkedHashMap<>(fields);
            body.put("holder", holder);
            body.put("wait_ms", waitLeftMs);
            return send("PUT", name, "", body, endAt);
        }

        /** Asks for the lock. A long wait is made of several parts, each of which joins the queue anew. */
        private Answer await(String holder) throws InterruptedException {
            long waitEnd = now() + waitMs;
            for (;;) {
                long partEnd = Math.min(waitEnd, now() + LONGEST_WAIT_MS);
                long endAt = partEnd + PATIENCE_MS;
                Answer answer = repeat(endAt, () -> put(holder, Math.max(0, partEnd - now()), endAt));
                // A repetition at the very end of a part does not wait, so its refusal is no timeout.
                boolean isPartOver = "timed-out".equals(answer.fields.get("cause")) || now() >= partEnd;
                boolean isUndecided = !answer.isFinal() || (answer.status == 409 && isPartOver);
                if (partEnd == waitEnd || !isUndecided) {
                    return answer;
                }
            }
        }

        /**
         * Ends a wait that was interrupted. Its grant may have been on the way, and nobody would release that.
         * The same request without a wait replaces the first one, and tells whether this holder has the lock.
         */
        private void withdraw(String holder) {
            long endAt = now() + LONGEST_WITHDRAWAL_MS;
            Answer answer = despiteInterrupts(() -> repeat(endAt, () -> put(holder, 0, endAt)));
            if (answer.isGrant()) {
                release(name, answer.number("token"), LONGEST_WITHDRAWAL_MS);
            }
        }
    }

    // --- the lease ---

    /**
     * A lock that is renewed until it is closed. Its times count from the sending of the last good request, because an
     * answer may be late. With a lease of 30 s, and an answer that promises 29.7 s:
     *
     * <pre>
     *  6.7 s  renewAt: three fifths of the lease are left for attempts to renew
     * 24.7 s  stopAt: a sixth of the lease is left for the work to stop
     * 29.7 s  expiresAt: another client may get the lock
     * </pre>
     */
    public final class Lock implements AutoCloseable {
        private final String name;
        private final long token;
        private final long ttlMs;
        private final Worker worker = Worker.OF_THREAD.get();

        private final Object guard = new Object(); // of the following fields
        private long expiresAt;
        private String loss; // why the lock is lost, or null. The worker has been interrupted for it
        private boolean isClosed;
        private Future<?> renewals;

        private Lock(String name, Answer grant) {
            this.name = name;
            this.token = grant.number("token");
            this.ttlMs = grant.number("ttl_ms");
            this.expiresAt = grant.expiresAt();
        }

        /**
         * Returns the fencing token.
         *
         * @return a number that is higher than that of each earlier grant
         */
        public long token() {
            return token;
        }

        /**
         * Tells whether the work may go on. It asks no server, but reads the clock, so it is also right after a freeze.
         *
         * @return false if the lock is lost or closed
         */
        public boolean isHeld() {
            synchronized (guard) {
                if (now() >= stopAt()) {
                    lose("it was not renewed in time");
                }
                return loss == null && !isClosed;
            }
        }

        /**
         * Releases the lock, and takes back the interrupt of its loss. A release that gets no answer is no error: the
         * work had its lock, and the lease expires by itself. A second call does nothing.
         *
         * @throws LostException if the lock has not lasted until now
         */
        @Override
        public void close() throws LostException {
            String reason;
            synchronized (guard) {
                if (isClosed) {
                    return;
                }
                worker.noteClose(!isHeld());
                reason = loss;
                isClosed = true;
                renewals.cancel(true);
            }

            // An operator has broken the lock since the last renewal. But a repeated release also gets 404 after its success.
            Answer answer = giveBack();
            if (reason == null && answer.status == 404 && !answer.followsDoubt) {
                reason = answer.detail();
            }
            if (reason != null) {
                throw new LostException(name, reason);
            }
        }

        private long stopAt() {
            synchronized (guard) {
                return expiresAt - ttlMs / 6;
            }
        }

        private long renewAt() {
            return stopAt() - ttlMs * 3 / 5;
        }

        /** Records the first reason, and interrupts the worker. A loss is final. */
        private void lose(String reason) {
            synchronized (guard) {
                if (loss == null && !isClosed) {
                    loss = reason;
                    worker.noteLoss();
                }
            }
        }

        private Answer giveBack() {
            long leftMs = stopAt() + ttlMs / 6 - now();
            return release(name, token, Math.min(Math.max(leftMs, SHORTEST_RELEASE_MS), PATIENCE_MS));
        }

        private Answer renew(long endAt) throws InterruptedException {
            // A connection can hang. A new one may work.
            return repeat(endAt, () -> send("POST", name, "", Map.of("token", token), Math.min(endAt, now() + ttlMs / 3)));
        }

        /** Starts the renewals. If it throws, it has released the lock. */
        private Lock start() throws DlockException, InterruptedException {
            try {
                renewIfOld();
            } catch (DlockException | InterruptedException failure) {
                giveBack();
                throw failure;
            }
            synchronized (guard) {
                renewals = THREADS.submit(this::keepRenewing);
            }
            if (!isHeld()) {
                close();
            }
            return this;
        }

        /** A grant after a long wait proves little time, because its request is old. So that grant is renewed first. */
        private void renewIfOld() throws DlockException, InterruptedException {
            if (now() < renewAt()) {
                return;
            }
            Answer answer = renew(now() + PATIENCE_MS);
            if (!answer.isFinal()) {
                throw new NoAnswerException(name, answer.detail());
            }
            if (!answer.isGrant()) {
                throw new LostException(name, answer.detail());
            }
            expiresAt = answer.expiresAt();
        }

        /** Runs in a thread of its own, until the lock is lost or close() interrupts it. */
        private Void keepRenewing() throws InterruptedException {
            try {
                while (isHeld()) {
                    MILLISECONDS.sleep(renewAt() - now());
                    takeRenewal(renew(stopAt()));
                }
                return null;
            } finally {
                // Whatever has ended this thread, the work must not go on without renewals.
                lose("its renewals have ended");
            }
        }

        private void takeRenewal(Answer answer) {
            synchronized (guard) {
                if (!answer.isFinal()) {
                    lose("it was not renewed in time: " + answer.detail());
                } else if (!answer.isGrant()) {
                    lose(answer.detail());
                } else if (isHeld()) {
                    expiresAt = answer.expiresAt();
                }
            }
        }
    }

    /** A thread that holds locks. It has only one interrupt for all of them, and for whoever else interrupts it. */
    private static final class Worker {
        static final ThreadLocal<Worker> OF_THREAD = ThreadLocal.withInitial(Worker::new);

        private final Thread thread = Thread.currentThread();
        private int lostLocks; // that are not closed yet
        private boolean wasInterruptedBefore;

        synchronized void noteLoss() {
            if (lostLocks == 0) {
                wasInterruptedBefore = thread.isInterrupted();
            }
            lostLocks++;
            thread.interrupt();
        }

        /** The block of an inner lock may have consumed the interrupt that was meant for an outer one. */
        synchronized void noteClose(boolean wasLost) {
            if (wasLost) {
                lostLocks--;
            }
            if (lostLocks > 0) {
                thread.interrupt();
            } else if (wasLost && !wasInterruptedBefore && thread == Thread.currentThread()) {
                Thread.interrupted();
            }
        }
    }

    // --- requests ---

    /** The fields of a grant, or those of a refusal. */
    private static final class Answer {
        final int status; // 0 if no answer has come
        final long sentAt;
        final Map<String, String> fields;
        boolean isUnsent; // no connection was made, so the request has had no effect
        boolean followsDoubt; // an earlier attempt may have had an effect

        Answer(int status, long sentAt, Map<String, String> fields) {
            this.status = status;
            this.sentAt = sentAt;
            this.fields = fields;
        }

        /** Returns 0 if the field is no number. */
        long number(String field) {
            String text = fields.getOrDefault(field, "");
            return text.matches("\\d{1,18}") ? Long.parseLong(text) : 0;
        }

        long expiresAt() {
            return sentAt + number("expires_ms");
        }

        String detail() {
            return fields.getOrDefault("detail", "status " + status);
        }

        boolean isFinal() {
            return status != 0 && status < 500;
        }

        boolean isGrant() {
            return status / 100 == 2 && number("token") > 0 && number("ttl_ms") > 0;
        }
    }

    private interface Attempt {
        Answer make() throws InterruptedException;
    }

    /** Returns the milliseconds of a monotonic clock. */
    private static long now() {
        return Math.floorDiv(System.nanoTime(), 1_000_000);
    }

    /** Makes one request. It runs in another thread, because the timeout of HttpClient does not cover the body. */
    private Answer send(String method, String name, String query, Map<String, Object> body, long endAt)
            throws InterruptedException {
        String path = "/v1/locks/" + URLEncoder.encode(name, UTF_8).replace("+", "%20");
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(server + path + query))
                .header("Content-Type", "application/json")
                .method(method, HttpRequest.BodyPublishers.ofString(body.isEmpty() ? "" : Json.write(body)));
        if (login != null) {
            request.header("Authorization", "Basic " + Base64.getEncoder().encodeToString(login.getBytes(UTF_8)));
        }

        long sentAt = now();
        Future<HttpResponse<String>> pending =
                THREADS.submit(() -> http.send(request.build(), HttpResponse.BodyHandlers.ofString(UTF_8)));
        try {
            HttpResponse<String> response = pending.get(endAt - now(), MILLISECONDS);
            return new Answer(response.statusCode(), sentAt, Json.read(response.body()));
        } catch (ExecutionException failure) {
            Answer answer = new Answer(0, sentAt, Map.of("detail", String.valueOf(failure.getCause())));
            answer.isUnsent = failure.getCause() instanceof ConnectException;
            return answer;
        } catch (TimeoutException timeout) {
            return new Answer(0, sentAt, Map.of("detail", "the request has timed out"));
        } finally {
            pending.cancel(true); // this closes the connection of an unanswered request
        }
    }

    /**
     * Makes attempts until one has a final answer, or the time is over.
     * Without a final answer, it returns the last one that came, because that says more than a timeout.
     */
    private static Answer repeat(long endAt, Attempt attempt) throws InterruptedException {
        Answer last = attempt.make();
        while (!last.isFinal()) {
            MILLISECONDS.sleep(Math.min(RETRY_PAUSE_MS, endAt - now()));
            if (now() >= endAt) {
                break;
            }
            boolean followsDoubt = last.followsDoubt || !last.isUnsent;
            Answer next = attempt.make();
            if (next.status != 0 || last.status == 0) {
                last = next;
            }
            last.followsDoubt = followsDoubt;
        }
        return last;
    }

    private Answer release(String name, long token, long limitMs) {
        long endAt = now() + limitMs;
        return despiteInterrupts(() -> repeat(endAt, () -> send("DELETE", name, "?token=" + token, Map.of(), endAt)));
    }

    /** Runs in another thread, so that an interrupt cannot end it. The calling thread keeps its interrupt. */
    private static Answer despiteInterrupts(Attempt attempt) {
        Future<Answer> pending = THREADS.submit(attempt::make);
        boolean wasInterrupted = false;
        try {
            for (;;) {
                try {
                    return pending.get();
                } catch (InterruptedException interrupt) {
                    wasInterrupted = true;
                }
            }
        } catch (ExecutionException failure) {
            return new Answer(0, now(), Map.of("detail", String.valueOf(failure.getCause())));
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** The JDK has no JSON. The requests and answers of dlock-web need only one object with strings and numbers. */
    private static final class Json {
        private static final Pattern MEMBER =
                Pattern.compile("\"(\\w+)\"\\s*:\\s*(?:(\\d+)|\"((?:[^\"\\\\]++|\\\\.)*+)\")");
        private static final Pattern ESCAPE = Pattern.compile("\\\\(?:u(\\p{XDigit}{4})|(.))");
        private static final Pattern SPECIAL = Pattern.compile("[\"\\\\\\x00-\\x1f]");

        static String write(Map<String, Object> fields) {
            StringJoiner members = new StringJoiner(",", "{", "}");
            fields.forEach((name, value) ->
                    members.add(quote(name) + ":" + (value instanceof String text ? quote(text) : value)));
            return members.toString();
        }

        /** Any other text, such as the HTML of a proxy, has no fields. */
        static Map<String, String> read(String text) {
            Map<String, String> fields = new HashMap<>();
            for (Matcher member = MEMBER.matcher(text); member.find();) {
                boolean isNumber = member.group(2) != null;
                fields.put(member.group(1), isNumber ? member.group(2) : ESCAPE.matcher(member.group(3)).replaceAll(Json::unescape));
            }
            return fields;
        }

        private static String quote(String text) {
            return '"' + SPECIAL.matcher(text).replaceAll(found -> String.format("\\\\u%04x", (int) found.group().charAt(0))) + '"';
        }

        private static String unescape(MatchResult escape) {
            if (escape.group(1) != null) {
                return Matcher.quoteReplacement(Character.toString(Integer.parseInt(escape.group(1), 16)));
            }
            // Only people read these texts, so a line break or a tab becomes a space.
            return "bfnrt".contains(escape.group(2)) ? " " : Matcher.quoteReplacement(escape.group(2));
        }
    }
}
