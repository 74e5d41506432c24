// The program for Java that ../languages.py describes.
import dlock.Dlock;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.channels.spi.AbstractInterruptibleChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

final class Main {
    static final Map<String, String> SETTINGS = new HashMap<>();
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));
    static final ExecutorService THREADS = Executors.newCachedThreadPool();
    static Dlock dlock;
    static volatile Object ballast;

    interface Worker {
        void work(int number) throws Exception;
    }

    private Main() {
    }

    static int number(String name) {
        return Integer.parseInt(SETTINGS.get(name));
    }

    static Dlock.Request request(String lock) {
        Dlock.Request request = dlock.lock(lock);
        SETTINGS.forEach((name, value) -> {
            switch (name) {
                case "wait" -> request.waitUpTo(value.equals("forever") ? Dlock.FOREVER : Duration.ofMillis(number(name)));
                case "ttl" -> request.ttl(Duration.ofMillis(number(name)));
                case "delay" -> request.lockDelay(Duration.ofMillis(number(name)));
                case "every" -> request.every(Duration.ofMillis(number(name)));
                case "note" -> request.note(value);
                case "slots" -> {
                    if (value.equals("shared")) {
                        request.shared();
                    } else {
                        request.slots(number(name));
                    }
                }
                default -> { }
            }
        });
        return request;
    }

    static String kindOf(Exception thrown) {
        if (Dlock.wasLost(new ExecutionException(thrown))) {
            return Thread.interrupted() ? "lost-but-still-interrupted" : "lost";
        }
        return Map.of(Dlock.HeldException.class, "held", Dlock.NoAnswerException.class, "no-answer", Dlock.RefusedException.class, "refused",
                Dlock.SkippedException.class, "skipped", InterruptedException.class, "cancelled").getOrDefault(thrown.getClass(), "failed");
    }

    static void hold() throws Exception {
        Thread worker = Thread.currentThread();
        Semaphore finish = new Semaphore(0);
        Semaphore leave = new Semaphore(0);
        Thread reader = new Thread(() -> {
            INPUT.lines().forEach(line -> {
                if (line.equals("leave")) {
                    leave.release();
                } else {
                    worker.interrupt();
                }
            });
            finish.release();
        });
        reader.setDaemon(true);
        reader.start();

        if (SETTINGS.containsKey("pool")) {
            holdFromPool(finish);
            return;
        }
        request(SETTINGS.get("lock")).run(lock -> {
            if (SETTINGS.containsKey("glutton")) {
                exhaustHeap();
            }
            if (SETTINGS.containsKey("stuck")) {
                StuckWork.start(SETTINGS.get("stuck"));
            }
            if (SETTINGS.containsKey("inner")) {
                holdInner(leave);
            } else {
                System.out.println("working " + lock.token());
            }
            switch (SETTINGS.getOrDefault("work", "")) {
                case "none" -> { }
                case "fail" -> throw new IllegalStateException("a bug");
                case "deaf" -> {
                    finish.acquireUninterruptibly();
                    System.out.println("held " + lock.isHeld());
                }
                default -> listen(lock, finish);
            }
        });
    }

    /** For a second, no thread gets any memory. */
    static void exhaustHeap() throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, thrown) -> { });
        Thread.sleep(1); // the first call needs memory
        for (int size = 1 << 16; size > 0;) {
            try {
                Object[] piece = new Object[size];
                piece[0] = ballast;
                ballast = piece;
            } catch (OutOfMemoryError full) {
                size /= 16;
            }
        }
        Thread.sleep(1000);
        ballast = null;
    }

    /** Work that writes to a dead file server. An interrupt closes its channel, and that waits for the end of the write. */
    static final class StuckWork extends AbstractInterruptibleChannel {
        private final Semaphore never = new Semaphore(0);

        static void start(String lock) {
            Semaphore begun = new Semaphore(0);
            Thread thread = new Thread(() -> new StuckWork().write(lock, begun));
            thread.setDaemon(true);
            thread.start();
            begun.acquireUninterruptibly();
        }

        private void write(String lock, Semaphore begun) {
            try {
                request(lock).acquire();
            } catch (Dlock.DlockException | InterruptedException thrown) {
                throw new IllegalStateException(thrown);
            }
            begin();
            begun.release();
            never.acquireUninterruptibly();
        }

        @Override
        protected void implCloseChannel() {
            System.out.println("stuck");
            never.acquireUninterruptibly();
        }
    }

    /** The thread that has acquired the lock goes on with another task, which no loss may interrupt. */
    static void holdFromPool(Semaphore finish) throws Exception {
        ExecutorService pool = Executors.newSingleThreadExecutor();
        CountDownLatch over = new CountDownLatch(1);
        Runnable stop = () -> System.out.println("stopped " + System.currentTimeMillis() + " lost");
        try (Dlock.Lock lock = pool.submit(() -> request(SETTINGS.get("lock")).onLost(stop).acquire()).get()) {
            Future<?> unrelated = pool.submit(() -> {
                over.await();
                return null;
            });
            System.out.println("working " + lock.token());
            finish.acquire();
            System.out.println("interrupted " + unrelated.isDone());
        } finally {
            over.countDown();
            pool.shutdown();
        }
    }

    /** Skips its item after any error, as a loop over many items may. That consumes the interrupt. */
    static void holdInner(Semaphore leave) {
        try (Dlock.Lock inner = dlock.lock(SETTINGS.get("inner")).ttl(Duration.ofMillis(number("ttl"))).acquire()) {
            System.out.println("working " + inner.token());
            leave.acquireUninterruptibly();
            Thread.sleep(1);
        } catch (Dlock.DlockException | InterruptedException skipped) {
            return;
        }
    }

    static void listen(Dlock.Lock lock, Semaphore finish) throws InterruptedException {
        try {
            finish.acquire();
        } catch (InterruptedException interrupt) {
            System.out.println("stopped " + System.currentTimeMillis() + (lock.isHeld() ? " cancelled" : " lost"));
            finish.acquire();
            // Much code does this, and the lock must be released all the same.
            Thread.currentThread().interrupt();
            throw interrupt;
        }
    }

    static void increment() throws Exception {
        Path file = Path.of(SETTINGS.get("file"));
        for (int round = 0; round < number("rounds"); round++) {
            try (Dlock.Lock lock = request(SETTINGS.get("lock")).acquire()) {
                String[] words = Files.readString(file).split(" ");
                if (lock.token() <= Long.parseLong(words[1])) {
                    throw new IllegalStateException("token " + lock.token() + " after " + words[1]);
                }
                Thread.sleep(1);
                Files.writeString(file, Long.parseLong(words[0]) + 1 + " " + lock.token());
            }
        }
    }

    static List<Future<?>> startAll(int count, Worker worker) {
        List<Future<?>> all = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            int number = i;
            all.add(THREADS.submit(() -> {
                worker.work(number);
                return null;
            }));
        }
        return all;
    }

    static void waitFor(List<Future<?>> all) throws Exception {
        for (Future<?> each : all) {
            each.get();
        }
    }

    static void sayHolder(Optional<Dlock.Holder> holder, Exception failure) {
        String known = holder.map(it -> "leader " + it.token() + " " + it.host() + " " + it.note()).orElse("nobody");
        System.out.println(failure == null ? known : "unknown");
    }

    static void follow() throws Exception {
        Future<?> follower = startAll(1, number -> dlock.follow(SETTINGS.get("lock"), Main::sayHolder)).get(0);
        INPUT.readLine();
        follower.cancel(true);
    }

    static void takeTurns(String lock, int workers) throws Exception {
        long end = System.nanoTime() + 2_000_000_000;
        AtomicInteger turns = new AtomicInteger();
        waitFor(startAll(workers, number -> {
            for (; System.nanoTime() < end; turns.incrementAndGet()) {
                request(lock).acquire().close();
            }
        }));
        System.out.println("turns " + turns);
    }

    /** With "hold", this thread acquires all locks. A waiter needs a thread of its own. */
    static void crowd() throws Exception {
        CountDownLatch over = new CountDownLatch(1);
        List<Future<?>> waiters = List.of();
        List<Dlock.Lock> held = new ArrayList<>();
        for (String line = INPUT.readLine(); line != null; line = INPUT.readLine()) {
            String[] words = line.split(" ");
            if (words.length == 2) {
                takeTurns(words[0], Integer.parseInt(words[1]));
                continue;
            }
            if (SETTINGS.containsKey("hold")) {
                for (int worker = 0; worker < number("workers"); worker++) {
                    held.add(requestOf(worker).acquire());
                }
            } else {
                waiters = startAll(number("workers"), worker -> requestOf(worker).run(lock -> over.await()));
            }
            System.out.println("gathered");
        }
        over.countDown();
        waitFor(waiters);
        for (Dlock.Lock lock : held) {
            lock.close();
        }
    }

    static Dlock.Request requestOf(int worker) {
        return request(SETTINGS.get("lock") + "-" + worker % number("locks"));
    }

    public static void main(String[] words) {
        SETTINGS.put("warm", "0");
        for (String word : words) {
            SETTINGS.put(word.split("=", 2)[0], word.split("=", 2)[1]);
        }
        try {
            dlock = new Dlock(SETTINGS.get("server"));
            waitFor(startAll(number("warm"), worker -> dlock.lock(SETTINGS.get("lock") + "-warm-" + worker).acquire().close()));
            switch (SETTINGS.getOrDefault("work", "")) {
                case "count" -> waitFor(startAll(number("workers"), worker -> increment()));
                case "holder" -> sayHolder(dlock.holder(SETTINGS.get("lock")), null);
                case "follow" -> follow();
                case "crowd" -> crowd();
                default -> hold();
            }
            System.out.println("done ok");
        } catch (Dlock.DlockException thrown) {
            System.out.println("done " + kindOf(thrown) + " " + thrown.cause() + (thrown.isTemporary() ? " temporary " : " lasting ") + thrown);
        } catch (Exception thrown) {
            System.out.println("done " + kindOf(thrown) + " " + thrown);
        }
        THREADS.shutdown();
    }
}
