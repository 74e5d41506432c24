// The load for Java that ../web_clients.py describes. Its peer is Curator, with ZooKeeper.
import dlock.Dlock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

final class Load {
    /** Acquires a lock and releases it. */
    interface Turn {
        void take(String name) throws Exception;
    }

    private Load() {
    }

    static Turn withDlock(String address) {
        Dlock dlock = new Dlock(address);
        return name -> dlock.lock(name).waitUpTo(Duration.ofMinutes(1)).acquire().close();
    }

    static Turn withCurator(String address) throws InterruptedException {
        CuratorFramework curator = CuratorFrameworkFactory.newClient(address, new RetryNTimes(3, 200));
        curator.start();
        curator.blockUntilConnected();
        return name -> {
            InterProcessMutex mutex = new InterProcessMutex(curator, "/" + name);
            mutex.acquire();
            mutex.release();
        };
    }

    /** The time begins when all threads exist. */
    static void measure(ExecutorService threads, Turn turn, int users, int seconds) throws Exception {
        CompletableFuture<Long> begin = new CompletableFuture<>();
        List<Future<Long>> counts = new ArrayList<>();
        for (int user = 0; user < users; user++) {
            String name = "java/" + user;
            counts.add(threads.submit(() -> {
                long turns = 0;
                for (long end = begin.get() + seconds * 1_000_000_000L; System.nanoTime() < end; turns++) {
                    turn.take(name);
                }
                return turns;
            }));
        }
        begin.complete(System.nanoTime());
        long sum = 0;
        for (Future<Long> count : counts) {
            sum += count.get();
        }
        System.out.println(sum + " " + (System.nanoTime() - begin.get()) / 1e9);
    }

    public static void main(String[] words) {
        try {
            Turn turn = words[0].equals("dlock") ? withDlock(words[1]) : withCurator(words[1]);
            ExecutorService threads = Executors.newCachedThreadPool();
            for (Scanner input = new Scanner(System.in); input.hasNextInt();) {
                measure(threads, turn, input.nextInt(), input.nextInt());
            }
        } catch (Exception failure) {
            failure.printStackTrace();
        }
        System.exit(0);
    }
}
