import dlock.Dlock;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * The application of application.py, with dlock's client for Java: Application NAME STOP_SECONDS
 *
 * <p>It is always busy, and needs TTL and CONTENDED in its environment. It writes the same notes.
 */
final class Application {
    private static final Duration TTL = Duration.ofSeconds(Long.parseLong(System.getenv("TTL")));

    private final Dlock client = new Dlock("http://127.0.0.1:7480");
    private final CompletableFuture<Boolean> end = new CompletableFuture<>();
    private final String name;

    private Application(String name) {
        this.name = name;
    }

    private void note(String suffix, String line) {
        try {
            Files.writeString(Path.of("/var/lib/applications", name + suffix), line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static double now() {
        Instant now = Instant.now();
        return now.getEpochSecond() + now.getNano() / 1e9;
    }

    private Dlock.Lock acquire(String lock) throws Dlock.DlockException, InterruptedException {
        return client.lock(lock).ttl(TTL).waitUpTo(TTL).acquire();
    }

    private void takeTurn() throws Dlock.DlockException, InterruptedException {
        Dlock.Lock turn = acquire(System.getenv("CONTENDED"));
        try (turn) {
            double begin = now();
            Thread.sleep(100);
            note(".turns", begin + " " + now());
        }
    }

    private void work() throws Dlock.DlockException, InterruptedException {
        Dlock.Lock own = acquire(name);
        try (own) {
            note("", "held");
            while (!end.isDone()) {
                acquire(name + ".second").close();
                takeTurn();
                Thread.sleep(300);
            }
        }
        note("", "released");
    }

    /** Java exits when its shutdown hooks have returned. So this one waits, and the main thread ends the process. */
    private void stopAfter(long seconds) {
        note("", "stopping");
        end.completeOnTimeout(true, seconds, TimeUnit.SECONDS);
        new CompletableFuture<Void>().join();
    }

    public static void main(String[] arguments) {
        Application application = new Application(arguments[0]);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> application.stopAfter(Long.parseLong(arguments[1]))));
        int status = 1;
        try {
            application.work();
            status = 0;
        } catch (Dlock.DlockException | InterruptedException | RuntimeException error) {
            application.note("", error.toString());
        } finally {
            Runtime.getRuntime().halt(status);
        }
    }
}
