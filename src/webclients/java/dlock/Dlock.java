// The client for Java of dlock 1.12.0. Copyright (c) 2026 the dlock authors.
// SPDX-License-Identifier: MIT

package dlock;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.MalformedURLException;
import java.net.SocketOption;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/**
 * Holds locks of a dlock cluster, through dlock-web(8). The guide is dlock-clients(7).
 *
 * <pre>{@code
 * Dlock dlock = new Dlock("/run/dlock-web/http.sock");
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
    private static final long CROWD_PAUSE_MS = 2; // for each caller that pauses, so that all together ask 500 times a second
    private static final long LONGEST_WAIT_MS = 3_600_000; // that one request may ask for
    private static final long SPARE_WAIT_MS = 1_000;
    private static final long SHORTEST_RELEASE_MS = 1_000;
    private static final long LONGEST_WITHDRAWAL_MS = 3_000; // it delays a caller who was interrupted
    private static final long LONGEST_IDLE_MS = 2_000; // a connection can die unnoticed, so an older one is not used again
    private static final int KEEP_ALIVE_S = 5; // between the probes of TCP, which tell a dead host from a long wait
    private static final long OLDEST_VIEW_MS = 3_000;
    private static final long FOLLOW_PAUSE_MS = 250;
    private static final long SHORTEST_TICK_MS = 25;
    private static final long LONGEST_TICK_MS = 200;
    private static final long CLOCK_JUMP_MS = 50;
    private static final int LONGEST_ANSWER = 8 << 20; // a lock with 1,000 holders and 1,000 waiters

    // Each open request needs a connection. dlock-web lets a user have 1,280, and 1,000 of them may wait.
    private static final int MOST_ASKS = 96;
    private static final int MOST_POLLS = 1;
    private static final int MOST_RELEASES = 128;
    private static final int MOST_RENEWALS = 64;
    private static final int MOST_WAITS = 832;
    private static final int MOST_SPARE_WAITS = 64;
    private static final int WAITS_FOR_ONE_LOCK = 64;
    private static final int FEW_WAITS = 16;

    // Not the common pool, because busy work in that pool would hold up the renewals.
    private static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "dlock");
        thread.setDaemon(true);
        return thread;
    });

    // --- errors ---

    /** Says why work has not run, or has not run under its lock until the end. */
    public abstract static class DlockException extends Exception {
        private static final long serialVersionUID = 1;

        /** The cause that dlock-web has named. */
        private final String causeName;
        /** Whether the same call may succeed later. */
        private final boolean isTemporary;

        private DlockException(String what, Answer answer, boolean isTemporary) {
            super(what + ": " + answer.detail());
            this.causeName = answer.text("cause");
            this.isTemporary = isTemporary;
        }

        /**
         * Returns the cause that dlock-web has named. It has nothing to do with {@link #getCause()}.
         *
         * @return a word of libdlock(3), such as "rule" or "limit", or "" if there is none
         */
        public String cause() {
            return causeName;
        }

        /**
         * Tells whether the same call may succeed later.
         *
         * @return false only for a refusal that lasts until somebody changes the request, a rule or the cluster
         */
        public boolean isTemporary() {
            return isTemporary;
        }
    }

    /** Another client holds the lock, or held it until the wait was over. */
    public static final class HeldException extends DlockException {
        private static final long serialVersionUID = 1;

        private HeldException(String lock, Answer answer) {
            super(lock + " is held", answer, true);
        }
    }

    /** Another replica runs the task in this period, or has run it. */
    public static final class SkippedException extends DlockException {
        private static final long serialVersionUID = 1;

        private SkippedException(String lock, Answer answer) {
            super(lock + " is skipped", answer, true);
        }
    }

    /** The work has not had its lock until its end, or may not have. */
    public static final class LostException extends DlockException {
        private static final long serialVersionUID = 1;

        private LostException(String lock, Answer answer) {
            super(lock + " is lost", answer, true);
        }
    }

    /** dlock-web or its cluster did not answer in time. The work has not begun. */
    public static final class NoAnswerException extends DlockException {
        private static final long serialVersionUID = 1;

        private NoAnswerException(String lock, Answer answer) {
            super("no answer about " + lock, answer, true);
        }
    }

    /** The request is invalid, or a rule or a limit forbids it. */
    public static final class RefusedException extends DlockException {
        private static final long serialVersionUID = 1;

        private RefusedException(String lock, Answer answer) {
            super(lock + " is refused", answer, Boolean.TRUE.equals(answer.fields.get("temporary")));
        }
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

    /** Is for an answer that has not given the caller what it asked for. */
    private static DlockException explainFailure(String name, Answer answer) {
        if (answer.text("cause").equals("too-soon")) {
            return new SkippedException(name, answer);
        }
        if (answer.status == 409) {
            return new HeldException(name, answer);
        }
        return answer.isFinal() ? new RefusedException(name, answer) : new NoAnswerException(name, answer);
    }

    // --- the client ---

    private final Gateway gateway;
    private final Keeper keeper = new Keeper();
    private final Lane asks = new Lane(MOST_ASKS);
    private final Lane polls = new Lane(MOST_POLLS);
    private final Lane releases = new Lane(MOST_RELEASES);
    private final Lane waits = new Lane(MOST_WAITS);
    private final Lane spareWaits = new Lane(MOST_SPARE_WAITS);
    private final AtomicInteger crowd = new AtomicInteger(); // the callers that pause between two requests for a lock
    private final Map<String, Gate> gates = new ConcurrentHashMap<>(); // by the name of the lock

    /**
     * Makes a client, which connects when it is first used.
     *
     * @param server a URL such as {@code http://127.0.0.1:7480}, or the absolute path of a Unix socket
     */
    public Dlock(String server) {
        gateway = new Gateway(server, keeper);
    }

    /**
     * Begins a request. Without options, it tries once for an exclusive lock.
     *
     * @param name the name of the lock
     * @return the request, which {@link Request#acquire()} or {@link Request#run} sends
     */
    public Request lock(String name) {
        return new Request(new Endpoint(name));
    }

    /**
     * Who has a lock.
     *
     * @param token its fencing token
     * @param note its note, or ""
     * @param host the name of its host, or ""
     * @param owner its client id
     */
    public record Holder(long token, String note, String host, String owner) {
    }

    /**
     * Tells who has the lock, or the first of those who share it. That may have changed by the time it returns.
     *
     * @param name the name of the lock
     * @return the holder, or nothing if the lock is free
     * @throws DlockException a {@link NoAnswerException} if this host has not heard from the cluster for some seconds
     * @throws InterruptedException if the thread is interrupted
     */
    public Optional<Holder> holder(String name) throws DlockException, InterruptedException {
        Answer answer = new Endpoint(name).ask(asks, new Message("GET", "?queue=0", null), OLDEST_VIEW_MS, OLDEST_VIEW_MS);
        if (answer.status != 200) {
            throw explainFailure(name, answer);
        }
        if (!(answer.fields.get("leader_age_ms") instanceof Long ageMs) || ageMs > OLDEST_VIEW_MS) {
            throw new NoAnswerException(name, Answer.none("the node has lost touch with the cluster"));
        }
        if (answer.fields.get("holders") instanceof List<?> all && !all.isEmpty() && all.get(0) instanceof Map<?, ?> first) {
            Answer hold = new Answer(answer.status, first);
            return Optional.of(new Holder(hold.number("token"), hold.text("note"), hold.text("host"), hold.text("owner")));
        }
        return Optional.empty();
    }

    /**
     * Tells what {@link #holder} says, and again at each change, until the thread is interrupted.
     *
     * @param name the name of the lock
     * @param tell gets the holder and null. If the holder is unknown, it gets nothing and the reason
     * @throws InterruptedException at the end
     */
    public void follow(String name, BiConsumer<Optional<Holder>, DlockException> tell) throws InterruptedException {
        record View(long token, boolean isKnown) {
        }
        for (View told = null;; MILLISECONDS.sleep(FOLLOW_PAUSE_MS)) {
            Optional<Holder> holder = Optional.empty();
            DlockException failure = null;
            try {
                holder = holder(name);
            } catch (DlockException unknown) {
                failure = unknown;
            }
            View seen = new View(holder.map(Holder::token).orElse(0L), failure == null);
            if (!seen.equals(told)) {
                told = seen;
                tell.accept(holder, failure);
            }
        }
    }

    /**
     * What {@link Request#run} does under the lock.
     *
     * @param <E> what it may throw
     */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        /**
         * Does the work.
         *
         * @param lock the lock, which the work must not close
         * @throws E if the work fails
         * @throws InterruptedException if it was told to stop
         */
        void run(Lock lock) throws E, InterruptedException;
    }

    /** Describes how a lock is acquired. */
    public final class Request {
        private final Endpoint endpoint;
        private final Map<String, Object> fields = new LinkedHashMap<>();
        private long waitMs;
        private Runnable onLost;

        private Request(Endpoint endpoint) {
            this.endpoint = endpoint;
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
         * Adds a text, which {@link Dlock#holder} and {@code dlockctl show} tell others.
         *
         * @param note up to 255 bytes
         * @return this request
         */
        public Request note(String note) {
            return with("note", note);
        }

        /**
         * Makes the work of {@link #run} a task. One replica runs it, and the others get a {@link SkippedException}.
         *
         * @param interval how often the replicas start the task, from 1 second to 366 days
         * @return this request
         */
        public Request every(Duration interval) {
            return with("every_ms", interval.toMillis());
        }

        /**
         * Ties the lock to no thread. At a loss, nobody is interrupted, and the action runs in another thread.
         *
         * @param action what stops the work
         * @return this request
         */
        public Request onLost(Runnable action) {
            onLost = Objects.requireNonNull(action);
            return this;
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
            if (fields.containsKey("every_ms")) {
                throw new IllegalStateException("every() needs run(), because close() cannot see whether the work has failed");
            }
            return begin();
        }

        /**
         * Acquires the lock, does the work in this thread, and closes the lock.
         * With {@link #every}, the cluster records the run, which has failed if the work throws.
         *
         * @param <E> what the work may throw
         * @param work what to do under the lock
         * @throws DlockException if the work has not run, or has lost its lock. The subclass says why
         * @throws InterruptedException if the thread is interrupted
         * @throws E if the work throws it
         */
        public <E extends Exception> void run(Work<E> work) throws DlockException, InterruptedException, E {
            try (Lock lock = begin()) {
                lock.result = Result.FAILED;
                try {
                    work.run(lock);
                    lock.result = Result.OK;
                } catch (InterruptedException interrupt) {
                    lock.result = Result.STOPPED;
                    throw interrupt;
                }
            }
        }

        private Lock begin() throws DlockException, InterruptedException {
            Answer grant = new Acquisition(endpoint, fields, waitMs).acquire();
            return new Lock(endpoint, grant, (Long) fields.get("every_ms"), onLost).start();
        }
    }

    // --- the clock ---

    /**
     * Returns the uptime of the host in milliseconds. It goes on in a suspend, unlike {@code System.nanoTime()}.
     * The uptime is slow to read. So that is done only after a jump of the wall clock, which is a suspend or a mere step.
     */
    private static long now() {
        Clock known = Clock.last;
        long wall = System.currentTimeMillis();
        long monotonic = Clock.readMonotonic();
        return Math.abs(wall - monotonic - known.wallAhead) > CLOCK_JUMP_MS ? Clock.adjust() : monotonic + known.uptimeAhead;
    }

    /** How far two clocks were ahead of the monotonic one, at the last jump. */
    private record Clock(long wallAhead, long uptimeAhead) {
        private static final long BEGIN_NS = System.nanoTime();
        static volatile Clock last = new Clock(0, 0);

        static long readMonotonic() {
            return (System.nanoTime() - BEGIN_NS) / 1_000_000;
        }

        static synchronized long adjust() {
            long wall = System.currentTimeMillis();
            Optional<Long> uptime = readUptime();
            long monotonic = readMonotonic();
            // Without the uptime, each jump forward may be a suspend.
            long asleepMs = uptime.isPresent() ? uptime.get() - monotonic - last.uptimeAhead : wall - monotonic - last.wallAhead;
            last = new Clock(wall - monotonic, last.uptimeAhead + Math.max(0, asleepMs));
            return monotonic + last.uptimeAhead;
        }

        /** It uses no channel, because an interrupt would close that. */
        private static Optional<Long> readUptime() {
            try (InputStream file = new FileInputStream("/proc/uptime")) {
                return Optional.of(Math.round(1000 * Double.parseDouble(new String(file.readAllBytes(), UTF_8).split(" ")[0])));
            } catch (IOException | NumberFormatException missing) {
                return Optional.empty();
            }
        }
    }

    /** The least value wins if it is above the most. */
    private static long clamp(long value, long least, long most) {
        return Math.max(Math.min(value, most), least);
    }

    // --- connections ---

    /** The fields of a grant, of a refusal, or of a lock that was read. */
    private static final class Answer {
        final int status; // 0 if no answer has come
        final Map<?, ?> fields;
        long sentAt;
        long retryAfterMs;
        boolean keepsOpen; // the connection can take another request
        boolean isUnsent; // it has not reached dlock-web, so it has had no effect
        boolean isLate; // it was sent, and its time was over before an answer
        boolean followsDoubt; // an earlier attempt may have had an effect

        Answer(int status, Map<?, ?> fields) {
            this.status = status;
            this.fields = fields;
        }

        static Answer none(String detail) {
            return new Answer(0, Map.of("detail", detail));
        }

        static Answer notInTime() {
            Answer answer = none("too many requests of this program are open");
            answer.isUnsent = true;
            return answer;
        }

        /** Returns 0 if the field is no number. */
        long number(String field) {
            return fields.get(field) instanceof Long number ? number : 0;
        }

        /** Returns "" if the field is no text. */
        String text(String field) {
            return fields.get(field) instanceof String text ? text : "";
        }

        long expiresAt() {
            return sentAt + number("expires_ms");
        }

        String detail() {
            return text("detail").isEmpty() ? "status " + status : text("detail");
        }

        boolean isFinal() {
            return status != 0 && status < 500;
        }

        boolean isGrant() {
            return status / 100 == 2 && number("token") > 0 && number("ttl_ms") > 0;
        }

        /** Is false for the error of a proxy that finds no dlock-web. */
        boolean isFromGateway() {
            return isFinal() || retryAfterMs > 0 || text("type").startsWith("urn:dlock:");
        }
    }

    /**
     * One dlock-web, with the connections to it. It follows no redirect, and uses no proxy.
     * It does without HttpClient, which is slower, cannot use a Unix socket, and sends no probes of TCP.
     */
    private static final class Gateway {
        final String path; // before the name of a lock
        final String headers;
        private final String socket; // is null for TCP
        private final URL url;
        private final SSLSocketFactory tls; // is null without https
        private final Keeper keeper;

        private final Deque<Connection> idle = new ArrayDeque<>(); // the youngest is the last
        private volatile long freshUntil; // until then, its last answer proves that it is there

        Gateway(String server, Keeper keeper) {
            this.keeper = keeper;
            socket = server.startsWith("/") ? server : null;
            url = parse(socket == null ? server : "http://localhost");
            tls = url.getProtocol().equals("https") ? (SSLSocketFactory) SSLSocketFactory.getDefault() : null;
            path = url.getPath().replaceAll("/+$", "") + "/v1/locks/";
            String host = "Host: " + url.getAuthority().replaceFirst(".*@", "") + "\r\n";
            if (url.getUserInfo() == null) {
                headers = host;
            } else {
                byte[] login = URLDecoder.decode(url.getUserInfo().replace("+", "%2B"), UTF_8).getBytes(UTF_8);
                headers = host + "Authorization: Basic " + Base64.getEncoder().encodeToString(login) + "\r\n";
            }
        }

        /** The exception has no cause, because that would show the password. */
        private static URL parse(String server) {
            String rule = "the server must be the absolute path of a socket, or an http or https URL with any password percent-encoded";
            // An "@" in the path is the sign of a password with a slash. A part of that password would be taken for the host.
            if (!server.matches("https?://([^/?#@]*@)?[^/?#@]+(/[^@?#]*)?")) {
                throw new IllegalArgumentException(rule);
            }
            try {
                return new URI(new URI(server).toASCIIString()).toURL();
            } catch (URISyntaxException | MalformedURLException invalid) {
                throw new IllegalArgumentException(rule);
            }
        }

        /** Sends the bytes of one request, and waits for its answer. */
        Answer exchange(byte[] message, long endAt) throws InterruptedException {
            long sentAt = now();
            Connection connection = null;
            boolean isSent = false;
            try {
                connection = takeIdle(endAt);
                if (connection == null) {
                    connection = new Connection(socket == null ? SocketChannel.open() : SocketChannel.open(StandardProtocolFamily.UNIX), endAt);
                    keeper.add(connection);
                    connect(connection);
                }
                connection.output.write(message);
                isSent = true;

                Answer answer = connection.readAnswer();
                answer.sentAt = sentAt;
                if (!answer.isFromGateway()) {
                    return fail(answer);
                }
                giveBack(connection, answer.keepsOpen);
                connection = null;
                return answer;
            } catch (IOException | IllegalArgumentException failure) {
                // An interrupt closes the channel.
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                boolean isLate = now() >= endAt;
                String server = socket == null ? url.getHost() + ":" + port() : socket;
                Answer answer = Answer.none(server + ": " + (isLate ? "the request has timed out" : failure));
                answer.isUnsent = !isSent;
                answer.isLate = isSent && isLate;
                return fail(answer);
            } finally {
                if (connection != null) {
                    connection.close();
                }
            }
        }

        private int port() {
            return url.getPort() < 0 ? url.getDefaultPort() : url.getPort();
        }

        private void connect(Connection connection) throws IOException {
            SocketChannel channel = connection.channel;
            if (socket != null) {
                channel.connect(UnixDomainSocketAddress.of(socket));
            } else {
                channel.setOption(StandardSocketOptions.TCP_NODELAY, true).setOption(StandardSocketOptions.SO_KEEPALIVE, true);
                hastenProbes(channel);
                channel.connect(new InetSocketAddress(InetAddress.getByName(url.getHost()), port()));
            }
            if (tls != null) {
                SSLSocket secure = (SSLSocket) tls.createSocket(channel.socket(), url.getHost().replaceAll("[\\[\\]]", ""), port(), true);
                SSLParameters parameters = secure.getSSLParameters();
                parameters.setEndpointIdentificationAlgorithm("HTTPS");
                secure.setSSLParameters(parameters);
                secure.startHandshake();
                connection.input = secure.getInputStream();
                connection.output = secure.getOutputStream();
            }
        }

        /** By default, the first probe comes after two hours. Not each system has these options, so they go by name. */
        @SuppressWarnings("unchecked")
        private static void hastenProbes(SocketChannel channel) throws IOException {
            Map<String, Integer> wanted = Map.of("TCP_KEEPIDLE", KEEP_ALIVE_S, "TCP_KEEPINTERVAL", KEEP_ALIVE_S, "TCP_KEEPCOUNT", 6);
            for (SocketOption<?> option : channel.supportedOptions()) {
                if (wanted.containsKey(option.name())) {
                    channel.setOption((SocketOption<Integer>) option, wanted.get(option.name()));
                }
            }
        }

        /** Returns a connection that the keeper closes at endAt, or null. */
        private Connection takeIdle(long endAt) {
            for (;;) {
                Connection connection;
                synchronized (idle) {
                    connection = idle.pollLast();
                }
                if (connection == null) {
                    return null;
                }
                connection.closeAt = endAt;
                if (now() < connection.freshUntil && connection.isOpen()) {
                    return connection;
                }
                connection.close();
            }
        }

        private void giveBack(Connection connection, boolean keepsOpen) {
            connection.freshUntil = now() + LONGEST_IDLE_MS;
            freshUntil = connection.freshUntil;
            if (!keepsOpen) {
                connection.close();
                return;
            }
            // That is well after the last moment at which it is taken.
            connection.closeAt = connection.freshUntil + LONGEST_IDLE_MS;
            synchronized (idle) {
                idle.addLast(connection);
            }
        }

        /** Closes the idle connections. They may be dead too, and the next attempt would take one of them. */
        private Answer fail(Answer answer) {
            freshUntil = 0;
            synchronized (idle) {
                idle.forEach(Connection::close);
                idle.clear();
            }
            return answer;
        }

        boolean isFresh() {
            return now() < freshUntil;
        }
    }

    /** One thread at a time uses a connection, and blocks in it. The keeper ends that by closing it. */
    private static final class Connection {
        final SocketChannel channel;
        InputStream input;
        OutputStream output;
        volatile long closeAt;
        long freshUntil;

        private final byte[] buffer = new byte[2048];
        private int begin; // of the unread bytes in the buffer
        private int end;
        private int room; // how many more bytes this answer may have

        Connection(SocketChannel channel, long closeAt) {
            this.channel = channel;
            this.closeAt = closeAt;
            input = Channels.newInputStream(channel);
            output = Channels.newOutputStream(channel);
        }

        /** Is false if dlock-web has closed this idle connection, or has sent something that nobody asked for. */
        boolean isOpen() {
            try {
                channel.configureBlocking(false);
                int count = channel.read(ByteBuffer.wrap(buffer));
                channel.configureBlocking(true);
                return count == 0 && begin == end;
            } catch (IOException closed) {
                return false;
            }
        }

        void close() {
            try {
                channel.close();
            } catch (IOException failure) {
                return; // the descriptor is free all the same
            }
        }

        Answer readAnswer() throws IOException {
            room = LONGEST_ANSWER;
            String line = readLine();
            if (!line.startsWith("HTTP/1.") || line.length() < 12) {
                throw new IOException("the answer is not HTTP");
            }
            int status = Integer.parseInt(line.substring(9, 12));
            Map<String, String> headers = readHeaders();
            if (status < 200) {
                return readAnswer();
            }

            ByteArrayOutputStream body = new ByteArrayOutputStream();
            boolean hasEnd = status == 204 || readBody(headers, body);
            Answer answer = new Answer(status, Json.readObject(body.toString(UTF_8)));
            answer.keepsOpen = hasEnd && line.startsWith("HTTP/1.1") && !"close".equalsIgnoreCase(headers.get("connection"));
            String retryAfter = headers.get("retry-after");
            if (retryAfter != null && retryAfter.matches("\\d{1,5}")) {
                answer.retryAfterMs = 1000 * Long.parseLong(retryAfter);
            }
            return answer;
        }

        private Map<String, String> readHeaders() throws IOException {
            Map<String, String> headers = new HashMap<>();
            for (String line = readLine(); !line.isEmpty(); line = readLine()) {
                int colon = line.indexOf(':');
                if (colon > 0) {
                    headers.put(line.substring(0, colon).toLowerCase(Locale.ROOT), line.substring(colon + 1).strip());
                }
            }
            return headers;
        }

        /** Returns false if the body has ended only with the connection. */
        private boolean readBody(Map<String, String> headers, ByteArrayOutputStream body) throws IOException {
            if ("chunked".equalsIgnoreCase(headers.get("transfer-encoding"))) {
                for (int size; (size = Integer.parseInt(readLine().split(";", 2)[0].strip(), 16)) > 0; readLine()) {
                    copy(size, body);
                }
                readHeaders();
                return true;
            }
            if (headers.containsKey("content-length")) {
                copy(Integer.parseInt(headers.get("content-length")), body);
                return true;
            }
            while (hasMore()) {
                copy(end - begin, body);
            }
            return false;
        }

        private String readLine() throws IOException {
            String line = "";
            for (;;) {
                requireMore();
                int at = begin;
                while (at < end && buffer[at] != '\n') {
                    at++;
                }
                line = line.concat(new String(buffer, begin, at - begin, ISO_8859_1));
                begin = Math.min(at + 1, end);
                if (at < end) {
                    return line.stripTrailing();
                }
            }
        }

        private void copy(int size, ByteArrayOutputStream to) throws IOException {
            for (int left = size; left > 0;) {
                requireMore();
                int count = Math.min(left, end - begin);
                to.write(buffer, begin, count);
                begin += count;
                left -= count;
            }
        }

        private void requireMore() throws IOException {
            if (!hasMore()) {
                throw new EOFException("the connection was closed before the end of the answer");
            }
        }

        private boolean hasMore() throws IOException {
            if (begin == end) {
                begin = 0;
                end = Math.max(0, input.read(buffer));
                room -= end;
            }
            if (room < 0) {
                throw new IOException("the answer is too long");
            }
            return begin < end;
        }
    }

    // --- requests ---

    /** Limits how many requests of one kind are open. The other callers wait for a place, in their order. */
    private static final class Lane {
        private final int size;
        private final Semaphore places;

        Lane(int size) {
            this.size = size;
            places = new Semaphore(size, true);
        }

        /** Returns false if the time is over first. */
        boolean enter(long endAt) throws InterruptedException {
            return places.tryAcquire(endAt - now(), MILLISECONDS);
        }

        void leave() {
            places.release();
        }

        int countOpen() {
            return size - places.availablePermits();
        }
    }

    /** A request. Its body may be null. */
    private record Message(String method, String query, Map<String, Object> body) {
    }

    /** The address of one lock at dlock-web. */
    private final class Endpoint {
        final String name;
        private final String path;

        Endpoint(String name) {
            this.name = name;
            path = gateway.path + URLEncoder.encode(name, UTF_8).replace("+", "%20");
        }

        /** Makes one attempt. */
        Answer send(Message message, long endAt) throws InterruptedException {
            String content = message.body == null ? "" : Json.write(message.body);
            String head = message.method + " " + path + message.query + " HTTP/1.1\r\n" + gateway.headers
                    + "Content-Type: application/json\r\nContent-Length: " + content.getBytes(UTF_8).length + "\r\n\r\n";
            return gateway.exchange((head + content).getBytes(UTF_8), endAt);
        }

        /**
         * Makes attempts until one has a final answer, or the time is over, or no answer is needed any more.
         * A connection can hang while a new one would work, so each attempt has a limit of its own.
         */
        Answer repeat(Message message, long endAt, long attemptLimitMs, BooleanSupplier isNeeded) throws InterruptedException {
            Answer last = Answer.notInTime();
            for (;;) {
                boolean followsDoubt = last.followsDoubt || !last.isUnsent;
                Answer next = send(message, Math.min(now() + attemptLimitMs, endAt));
                last = moreTelling(last, next);
                last.followsDoubt = followsDoubt;
                if (last.isFinal()) {
                    return last;
                }
                long leftMs = endAt - now();
                long pauseMs = choosePause(next.retryAfterMs, leftMs);
                MILLISECONDS.sleep(Math.min(pauseMs, leftMs));
                if (pauseMs >= leftMs || !isNeeded.getAsBoolean()) {
                    return last;
                }
            }
        }

        /** Repeats a request in a lane. The wait for a place is a part of the limit. */
        Answer ask(Lane lane, Message message, long limitMs, long attemptLimitMs) throws InterruptedException {
            long endAt = now() + limitMs;
            if (!lane.enter(endAt)) {
                return Answer.notInTime();
            }
            try {
                return repeat(message, endAt, attemptLimitMs, () -> true);
            } finally {
                lane.leave();
            }
        }

        /** Asks although the thread is interrupted, which it is again afterwards. */
        Answer insist(Message message, long limitMs, long attemptLimitMs) {
            long endAt = now() + limitMs;
            boolean wasInterrupted = Thread.interrupted();
            Answer answer = null;
            for (boolean followsDoubt = false; answer == null; followsDoubt = true) {
                try {
                    answer = now() < endAt ? ask(releases, message, endAt - now(), attemptLimitMs) : Answer.notInTime();
                    answer.followsDoubt |= followsDoubt;
                } catch (InterruptedException interrupt) {
                    wasInterrupted = true;
                }
            }
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
            return answer;
        }

        /** Gets the result of a task, or null for a plain lock. */
        Answer release(long token, Result result, long limitMs) {
            String query = "?token=" + token + (result == null ? "" : "&result=" + result.name().toLowerCase(Locale.ROOT));
            return insist(new Message("DELETE", query, null), limitMs, PATIENCE_MS / 3);
        }
    }

    /** Leaves time for some more attempts, even if dlock-web has asked for a longer pause. */
    private static long choosePause(long wantedMs, long leftMs) {
        return clamp(wantedMs, RETRY_PAUSE_MS, leftMs / 4);
    }

    /** Prefers an error of dlock-web to a later timeout, because it says why. */
    private static Answer moreTelling(Answer earlier, Answer later) {
        return later.status == 0 && earlier.status >= 500 ? earlier : later;
    }

    // --- acquiring ---

    /** Lets only the first callers for a lock ask dlock-web. The others wait in this process, in their order. */
    private static final class Gate {
        final Lane places = new Lane(WAITS_FOR_ONE_LOCK);
        volatile int callers; // only the map of the gates changes this
        volatile boolean isReached; // one of them has found dlock-web, so its address is right
    }

    /** The answer to one PUT, and whether the acquisition ends with it. */
    private record Attempt(Answer answer, boolean isDecided) {
    }

    /**
     * One caller's way to a lock. It has two kinds of PUT: a try is answered at once, and a wait joins the queue of the
     * lock. All have the same holder, so each finds the grant of an earlier one.
     */
    private final class Acquisition {
        private final Endpoint endpoint;
        private final Map<String, Object> fields;
        private final String holder = UUID.randomUUID().toString();
        private final long beginAt = now();
        private final long waitEnd;

        private Gate gate;
        private boolean mayBeGranted; // a PUT may have reached dlock-web, and none has been refused since
        private boolean hasTriedSpare;

        Acquisition(Endpoint endpoint, Map<String, Object> fields, long waitMs) {
            this.endpoint = endpoint;
            this.fields = fields;
            waitEnd = beginAt + waitMs;
        }

        Answer acquire() throws DlockException, InterruptedException {
            Answer answer;
            try {
                answer = passGate();
            } catch (InterruptedException interrupt) {
                if (mayBeGranted) {
                    withdraw();
                }
                throw interrupt;
            }
            if (!answer.isGrant()) {
                throw explainFailure(endpoint.name, answer);
            }
            return answer;
        }

        /** Also asks if the wait is over at the gate, because only dlock-web can say whether the lock is held. */
        private Answer passGate() throws InterruptedException {
            gate = gates.compute(endpoint.name, (name, known) -> {
                Gate joined = known == null ? new Gate() : known;
                joined.callers++;
                return joined;
            });
            boolean hasPlace = false;
            try {
                hasPlace = gate.places.enter(waitEnd);
                // Most locks are free, and tries share a few connections. But a try is a detour to a lock that is held.
                boolean skipsTry = gateway.isFresh() && (gate.callers > 1 || waits.countOpen() < FEW_WAITS);
                return askUntilDecided(skipsTry);
            } finally {
                if (hasPlace) {
                    gate.places.leave();
                }
                gates.compute(endpoint.name, (name, known) -> --known.callers == 0 ? null : known);
            }
        }

        /** Sends a wait only after an answer of dlock-web, because silence looks like a long queue. */
        private Answer askUntilDecided(boolean skipsTry) throws InterruptedException {
            Answer last = Answer.notInTime();
            boolean mayWait = skipsTry;
            long pauseMs = 0;
            for (;;) {
                Attempt next = attempt(mayWait, pauseMs);
                if (next.isDecided) {
                    return next.answer;
                }
                last = moreTelling(last, next.answer);
                mayWait = next.answer.isFromGateway();

                // A dlock-web that restarts ends no wait, but one that was never there does.
                long leftMs = (gate.isReached ? waitEnd : beginAt) + PATIENCE_MS - now();
                double crowdMs = crowd.get() * CROWD_PAUSE_MS * ThreadLocalRandom.current().nextDouble(0.5, 1.5);
                pauseMs = choosePause(next.answer.retryAfterMs + Math.round(crowdMs), leftMs);
                if (next.answer.isFinal()) {
                    continue; // the lock is held, and the pause is the time in which to find a place for a wait
                }
                crowd.incrementAndGet();
                try {
                    MILLISECONDS.sleep(Math.min(pauseMs, leftMs));
                } finally {
                    crowd.decrementAndGet();
                }
                if (pauseMs >= leftMs) {
                    return last;
                }
                pauseMs = 0;
            }
        }

        /**
         * Sends a wait if it finds a place for that within the pause. Otherwise it sends a try, which is then a poll.
         * Each caller may once take a spare place for a moment, so that a busy lock stays fast beside thousands of long waits.
         */
        private Attempt attempt(boolean mayWait, long pauseMs) throws InterruptedException {
            if (!mayWait || now() >= waitEnd) {
                return enterAndTry();
            }
            if (waits.enter(0)) {
                return sendWait(waits, LONGEST_WAIT_MS);
            }
            if (!hasTriedSpare) {
                hasTriedSpare = true;
                if (spareWaits.enter(0)) {
                    return sendWait(spareWaits, SPARE_WAIT_MS);
                }
            }

            // A poll that finds no place is left out, so that polls never take much of a slow cluster.
            while (pauseMs > 0 && now() < waitEnd) {
                boolean hasPlace;
                crowd.incrementAndGet();
                try {
                    hasPlace = waits.enter(Math.min(now() + pauseMs, waitEnd));
                } finally {
                    crowd.decrementAndGet();
                }
                if (hasPlace) {
                    return sendWait(waits, LONGEST_WAIT_MS);
                }
                if (polls.enter(0)) {
                    return sendTry(polls);
                }
            }
            return enterAndTry();
        }

        private Attempt enterAndTry() throws InterruptedException {
            return asks.enter(waitEnd + PATIENCE_MS) ? sendTry(asks) : new Attempt(Answer.notInTime(), false);
        }

        private Attempt sendTry(Lane lane) throws InterruptedException {
            Answer answer = put(lane, 0, Math.min(now(), waitEnd) + PATIENCE_MS);
            if (answer.isFromGateway() || answer.isLate) {
                gate.isReached = true;
            }

            if (answer.status != 409 || answer.text("cause").equals("too-soon") || waitEnd == beginAt) {
                return new Attempt(answer, answer.isFinal());
            }
            return new Attempt(new Answer(409, Map.of("cause", "timed-out", "detail", answer.detail())), now() >= waitEnd);
        }

        /** A long wait is made of parts, each of which joins the queue anew. */
        private Attempt sendWait(Lane lane, long longestMs) throws InterruptedException {
            long partEnd = Math.min(now() + longestMs, waitEnd);
            Answer answer = put(lane, clamp(partEnd - now(), 1, longestMs), partEnd + PATIENCE_MS);
            if (!answer.isUnsent) {
                gate.isReached = true;
            }
            boolean goesOn = answer.text("cause").equals("timed-out") && partEnd < waitEnd;
            return new Attempt(answer, answer.isFinal() && !goesOn);
        }

        /** Leaves the lane, in which the caller has a place. */
        private Answer put(Lane lane, long waitMs, long endAt) throws InterruptedException {
            boolean wasInDoubt = mayBeGranted;
            mayBeGranted = true; // it stays so after an interrupt
            try {
                Answer answer = endpoint.send(describe(waitMs), endAt);
                mayBeGranted = (wasInDoubt || !answer.isUnsent) && answer.status != 409;
                return answer;
            } finally {
                lane.leave();
            }
        }

        private Message describe(long waitMs) {
            Map<String, Object> body = new LinkedHashMap<>(fields);
            body.put("holder", holder);
            body.put("wait_ms", waitMs);
            return new Message("PUT", "", body);
        }

        /**
         * Ends a wait that was interrupted. Its grant may have been on the way, and nobody would release that.
         * A try replaces the first request, and tells whether this holder has the lock.
         */
        private void withdraw() {
            Answer answer = endpoint.insist(describe(0), LONGEST_WITHDRAWAL_MS, LONGEST_WITHDRAWAL_MS);
            if (answer.isGrant()) {
                endpoint.release(answer.number("token"), null, LONGEST_WITHDRAWAL_MS);
            }
        }
    }

    // --- the lease ---

    /** How the run of a task has ended. */
    private enum Result {
        OK,
        FAILED,
        STOPPED, // it was interrupted, or has lost its lock
        UNUSED // the work has not begun, so the period is free again
    }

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
        private final Endpoint endpoint;
        private final long token;
        private final long ttlMs;
        private final Long everyMs; // is null for a plain lock
        private final Runnable onLost; // if it is not null, it replaces the interrupt of the worker
        private final Worker worker = Worker.OF_THREAD.get();

        private volatile long expiresAt;
        private volatile boolean isRenewing;
        private volatile Result result = Result.UNUSED;

        private final Object guard = new Object(); // of the following fields
        private volatile Answer loss; // why the lock is lost, or null. The keeper reads it without the guard
        private boolean isWorking; // so a loss must be told
        private boolean isClosed;

        private Lock(Endpoint endpoint, Answer grant, Long everyMs, Runnable onLost) {
            this.endpoint = endpoint;
            this.token = grant.number("token");
            this.ttlMs = grant.number("ttl_ms");
            this.everyMs = everyMs;
            this.onLost = onLost;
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
         * Tells whether the work may go on. It reads the clock, so it is also right after a freeze or a suspend.
         *
         * @return false if the lock is lost or closed
         */
        public boolean isHeld() {
            synchronized (guard) {
                if (now() >= stopAt()) {
                    lose(Answer.none("it was not renewed in time"));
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
            Answer reason;
            synchronized (guard) {
                if (isClosed) {
                    return;
                }
                if (onLost == null) {
                    worker.noteClose(loss != null);
                }
                isWorking = false;
                if (!isHeld()) {
                    result = Result.STOPPED;
                }
                reason = loss;
                isClosed = true;
            }

            // An operator has broken the lock since the last renewal. But a repeated release also gets 404 after its success.
            Answer answer = giveBack();
            if (reason == null && answer.status == 404 && !answer.followsDoubt) {
                reason = answer;
            }
            if (reason != null) {
                throw new LostException(endpoint.name, reason);
            }
        }

        private long stopAt() {
            return expiresAt - ttlMs / 6;
        }

        private long renewAt() {
            return stopAt() - ttlMs * 3 / 5;
        }

        /** Records the first reason, and tells the work to stop. A loss is final. */
        private void lose(Answer reason) {
            synchronized (guard) {
                if (loss != null || isClosed) {
                    return;
                }
                loss = reason;
                if (isWorking && onLost == null) {
                    worker.noteLoss();
                } else if (isWorking && !startThread(onLost)) {
                    onLost.run();
                }
            }
        }

        private Message renewal() {
            return new Message("POST", "", Map.of("token", token));
        }

        /** If it throws, it has released the lock. */
        private Lock start() throws DlockException, InterruptedException {
            try {
                prepareWork();
                return this;
            } catch (DlockException | InterruptedException | RuntimeException | Error failure) {
                synchronized (guard) {
                    isClosed = true;
                }
                giveBack();
                throw failure;
            }
        }

        private void prepareWork() throws DlockException, InterruptedException {
            // A grant after a long wait proves little time, because its request is old. So that grant is renewed first.
            if (now() >= renewAt()) {
                Answer answer = endpoint.ask(releases, renewal(), PATIENCE_MS, ttlMs / 3);
                if (!answer.isGrant()) {
                    throw explainFailedStart(answer);
                }
                expiresAt = answer.expiresAt();
            }
            keeper.add(this);

            // Only this request uses up the period, so a grant that nobody gets costs no run.
            if (everyMs != null) {
                Message begin = new Message("POST", "", Map.of("token", token, "every_ms", everyMs));
                Answer answer = endpoint.ask(releases, begin, PATIENCE_MS, PATIENCE_MS / 3);
                if (answer.status != 204) {
                    throw explainFailedStart(answer);
                }
            }
            synchronized (guard) {
                if (!isHeld()) {
                    throw new LostException(endpoint.name, loss);
                }
                isWorking = true;
            }
        }

        private DlockException explainFailedStart(Answer answer) {
            return answer.status == 404 ? new LostException(endpoint.name, answer) : explainFailure(endpoint.name, answer);
        }

        /** Returns when the lease is extended, lost or closed. */
        private void renew() throws InterruptedException {
            if (!isHeld()) {
                return;
            }
            Answer answer = endpoint.repeat(renewal(), stopAt(), Math.min(ttlMs / 3, PATIENCE_MS), this::isHeld);
            synchronized (guard) {
                if (!answer.isFinal()) {
                    lose(Answer.none("it was not renewed in time: " + answer.detail()));
                } else if (!answer.isGrant()) {
                    lose(answer);
                } else if (isHeld()) {
                    expiresAt = answer.expiresAt();
                }
            }
        }

        private Answer giveBack() {
            keeper.remove(this);
            return endpoint.release(token, everyMs == null ? null : result, clamp(expiresAt - now(), SHORTEST_RELEASE_MS, PATIENCE_MS));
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

    // --- the keeper ---

    /**
     * Watches all leases of a client. At each tick, it ends those whose time is over, and lists those to renew.
     * If some are still listed from the last tick, it adds a renewer. So only a backlog costs more threads and connections.
     * It also closes each connection whose time is over.
     */
    private static final class Keeper {
        private final Set<Lock> leases = new HashSet<>();
        private final Set<Connection> connections = new HashSet<>();
        private final Deque<Lock> due = new ArrayDeque<>(); // the most urgent is the first
        private int renewers;
        private boolean isTicking;

        synchronized void add(Lock lease) {
            startTicking();
            leases.add(lease);
        }

        synchronized void add(Connection connection) {
            startTicking();
            connections.add(connection);
        }

        synchronized void remove(Lock lease) {
            leases.remove(lease);
        }

        private void startTicking() {
            if (!isTicking) {
                THREADS.execute(this::tickUntilIdle);
                isTicking = true;
            }
        }

        /** Neither an interrupt nor a full heap ends the ticks, because no work may go on without them. */
        private void tickUntilIdle() {
            for (long pauseMs = LONGEST_TICK_MS; pauseMs != 0;) {
                try {
                    Thread.interrupted();
                    LockSupport.parkNanos(MILLISECONDS.toNanos(pauseMs));
                    pauseMs = tick();
                } catch (OutOfMemoryError full) {
                    pauseMs = SHORTEST_TICK_MS;
                }
            }
        }

        /** Returns the time until the next one, or 0 if there is nothing to watch. */
        private synchronized long tick() {
            long at = now();
            long pauseMs = LONGEST_TICK_MS;
            List<Map.Entry<Long, Lock>> found = new ArrayList<>(); // with their times, which must not change in the sort
            for (Lock lease : List.copyOf(leases)) {
                if (lease.loss != null) {
                    leases.remove(lease);
                    continue;
                }
                // A renewer that fails knows why, so it has one tick in which to report the loss.
                if (at >= lease.stopAt() + (lease.isRenewing ? SHORTEST_TICK_MS : 0)) {
                    checkAside(lease);
                } else if (at >= lease.renewAt() && !lease.isRenewing) {
                    found.add(Map.entry(lease.stopAt(), lease));
                }
                pauseMs = clamp(lease.renewAt() - at, SHORTEST_TICK_MS, pauseMs);
            }
            found.sort(Map.Entry.comparingByKey());
            due.clear();
            found.forEach(entry -> due.add(entry.getValue()));
            if (!due.isEmpty() && renewers < MOST_RENEWALS && startThread(this::renewAllDue)) {
                renewers++;
            }

            for (Connection connection : connections) {
                if (at >= connection.closeAt) {
                    connection.close();
                }
            }
            connections.removeIf(connection -> !connection.channel.isOpen());
            isTicking = !leases.isEmpty() || !connections.isEmpty();
            return isTicking ? pauseMs : 0;
        }

        /** The interrupt of a worker that writes to a file waits for the end of that write. The other leases cannot. */
        private static void checkAside(Lock lease) {
            if (!startThread(lease::isHeld)) {
                lease.isHeld();
            }
        }

        private void renewAllDue() {
            try {
                for (Lock lease = takeDue(); lease != null; lease = takeDue()) {
                    try {
                        lease.renew();
                    } finally {
                        lease.isRenewing = false;
                    }
                }
            } catch (InterruptedException interrupt) {
                return; // the next tick adds another renewer
            } finally {
                synchronized (this) {
                    renewers--;
                }
            }
        }

        /** Returns null if the renewer must end. */
        private synchronized Lock takeDue() {
            Lock lease = due.pollFirst();
            if (lease != null) {
                lease.isRenewing = true;
            }
            return lease;
        }
    }

    /** Returns false if the system allows no further thread. */
    private static boolean startThread(Runnable task) {
        try {
            THREADS.execute(task);
            return true;
        } catch (OutOfMemoryError noThread) {
            return false;
        }
    }

    // --- JSON ---

    /** The JDK has no JSON. This reads it into maps, lists, strings, longs and booleans. Any other value becomes null. */
    private static final class Json {
        private static final int DEEPEST = 16;

        private final String text;
        private int at;

        private Json(String text) {
            this.text = text;
        }

        /** The values are strings and numbers. */
        static String write(Map<String, Object> fields) {
            StringJoiner members = new StringJoiner(",", "{", "}");
            fields.forEach((name, value) -> members.add(quote(name) + ":" + (value instanceof String text ? quote(text) : value)));
            return members.toString();
        }

        private static String quote(String text) {
            StringBuilder quoted = new StringBuilder("\"");
            for (char each : text.toCharArray()) {
                if (each < ' ' || each == '"' || each == '\\') {
                    quoted.append(String.format("\\u%04x", (int) each));
                } else {
                    quoted.append(each);
                }
            }
            return quoted.append('"').toString();
        }

        /** Any other text, such as the HTML of a proxy, has no fields. */
        static Map<?, ?> readObject(String text) {
            try {
                return !text.isEmpty() && new Json(text).readValue(0) instanceof Map<?, ?> fields ? fields : Map.of();
            } catch (IndexOutOfBoundsException | IllegalArgumentException invalid) {
                return Map.of();
            }
        }

        private Object readValue(int depth) {
            if (depth > DEEPEST) {
                throw new IllegalArgumentException();
            }
            if (skip('{')) {
                Map<Object, Object> members = new HashMap<>();
                for (; !skip('}'); skip(',')) {
                    Object name = readValue(depth + 1);
                    skip(':');
                    members.put(name, readValue(depth + 1));
                }
                return members;
            }
            if (skip('[')) {
                List<Object> elements = new ArrayList<>();
                for (; !skip(']'); skip(',')) {
                    elements.add(readValue(depth + 1));
                }
                return elements;
            }
            return skip('"') ? readString() : readWord();
        }

        /** Skips white space, and then this character if it comes next. */
        private boolean skip(char wanted) {
            while (text.charAt(at) <= ' ') {
                at++;
            }
            boolean isNext = text.charAt(at) == wanted;
            if (isNext) {
                at++;
            }
            return isNext;
        }

        private String readString() {
            StringBuilder string = new StringBuilder();
            for (char next = text.charAt(at++); next != '"'; next = text.charAt(at++)) {
                string.append(next == '\\' ? readEscape() : next);
            }
            return string.toString();
        }

        private char readEscape() {
            char letter = text.charAt(at++);
            if (letter == 'u') {
                at += 4;
                return (char) Integer.parseInt(text, at - 4, at, 16);
            }
            return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(letter));
        }

        private Object readWord() {
            int begin = at;
            boolean isInteger = true;
            for (; ",:]} \t\r\n".indexOf(text.charAt(at)) < 0; at++) {
                isInteger &= Character.isDigit(text.charAt(at));
            }
            String word = text.substring(begin, at);
            if (isInteger) {
                return Long.parseUnsignedLong(word); // this also refuses an empty word
            }
            return word.equals("true") || word.equals("false") ? Boolean.valueOf(word) : null;
        }
    }
}
