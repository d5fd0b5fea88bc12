import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Runs the lock rows through Apache Curator. RivalDriver.cs describes the arguments and the protocol. */
public final class CuratorDriver {
    public static void main(String[] args) throws Exception {
        CuratorFramework[] clients = new CuratorFramework[Integer.parseInt(args[1])];
        for (int i = 0; i < clients.length; i++) {
            clients[i] = CuratorFrameworkFactory.newClient(args[0], new ExponentialBackoffRetry(100, 5));
            clients[i].start();
            if (!clients[i].blockUntilConnected(1, TimeUnit.MINUTES)) {
                throw new IllegalStateException("ZooKeeper did not respond within a minute.");
            }
        }
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            InterProcessMutex[] locks = new InterProcessMutex[Integer.parseInt(words[1])];
            for (int worker = 0; worker < locks.length; worker++) {
                String path = "/" + words[0] + "/" + (words[0].equals("lock-contended") ? 0 : worker);
                locks[worker] = new InterProcessMutex(clients[worker % Integer.parseInt(words[2])], path);
            }
            measure(locks, TimeUnit.MILLISECONDS.toNanos(Long.parseLong(words[4])));
        }
        System.exit(0);
    }

    private static void measure(InterProcessMutex[] locks, long nanoseconds) throws InterruptedException {
        List<Double> latencies = Collections.synchronizedList(new ArrayList<>());
        AtomicInteger failed = new AtomicInteger();
        List<Thread> workers = new ArrayList<>();
        long start = System.nanoTime();
        for (InterProcessMutex lock : locks) {
            Thread worker = new Thread(() -> {
                for (long began = System.nanoTime(); began - start < nanoseconds; began = System.nanoTime()) {
                    try {
                        lock.acquire();
                        lock.release();
                        latencies.add((System.nanoTime() - began) / 1e6);
                    } catch (Exception e) {
                        failed.incrementAndGet();
                    }
                }
            });
            worker.start();
            workers.add(worker);
        }
        for (Thread worker : workers) {
            worker.join();
        }
        double seconds = (System.nanoTime() - start) / 1e9;
        if (latencies.isEmpty()) {
            throw new IllegalStateException("No operation succeeded.");
        }
        Collections.sort(latencies);
        StringBuilder result = new StringBuilder(latencies.size() + " " + failed + " " + seconds);
        for (double quantile : new double[] {0.5, 0.99, 0.999}) {
            result.append(' ').append(latencies.get((int) (quantile * latencies.size())));
        }
        System.out.println(result);
    }
}
