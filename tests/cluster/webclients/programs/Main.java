// The program for Java that ../languages.py describes.
import dlock.Dlock;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;

final class Main {
    static final Map<String, String> SETTINGS = new HashMap<>();
    static Dlock dlock;

    private Main() {
    }

    static int number(String name) {
        return Integer.parseInt(SETTINGS.get(name));
    }

    static Dlock.Request request() {
        Dlock.Request request = dlock.lock(SETTINGS.get("lock"));
        SETTINGS.forEach((name, value) -> {
            switch (name) {
                case "wait" -> request.waitUpTo(value.equals("forever") ? Dlock.FOREVER : Duration.ofMillis(number(name)));
                case "ttl" -> request.ttl(Duration.ofMillis(number(name)));
                case "delay" -> request.lockDelay(Duration.ofMillis(number(name)));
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
                InterruptedException.class, "cancelled").getOrDefault(thrown.getClass(), "failed");
    }

    static void hold() throws Exception {
        Thread worker = Thread.currentThread();
        Semaphore finish = new Semaphore(0);
        Semaphore leave = new Semaphore(0);
        Thread reader = new Thread(() -> {
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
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

        try (Dlock.Lock lock = request().acquire()) {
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

    static Void increment() throws Exception {
        Path file = Path.of(SETTINGS.get("file"));
        for (int round = 0; round < number("rounds"); round++) {
            try (Dlock.Lock lock = request().acquire()) {
                String[] words = Files.readString(file).split(" ");
                if (lock.token() <= Long.parseLong(words[1])) {
                    throw new IllegalStateException("token " + lock.token() + " after " + words[1]);
                }
                Thread.sleep(1);
                Files.writeString(file, Long.parseLong(words[0]) + 1 + " " + lock.token());
            }
        }
        return null;
    }

    static void count() throws Exception {
        ExecutorService workers = Executors.newCachedThreadPool();
        try {
            for (Future<Void> result : workers.invokeAll(Collections.<Callable<Void>>nCopies(number("workers"), Main::increment))) {
                result.get();
            }
        } finally {
            workers.shutdown();
        }
    }

    public static void main(String[] words) {
        for (String word : words) {
            SETTINGS.put(word.split("=", 2)[0], word.split("=", 2)[1]);
        }
        try {
            dlock = new Dlock(SETTINGS.get("server"));
            if ("count".equals(SETTINGS.get("work"))) {
                count();
            } else {
                hold();
            }
            System.out.println("done ok");
        } catch (Exception thrown) {
            System.out.println("done " + kindOf(thrown) + " " + thrown);
        }
    }
}
