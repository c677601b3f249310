import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import org.redisson.config.ClusterServersConfig;
import org.redisson.config.Config;
import org.redisson.config.ShardedSubscriptionMode;
import org.redisson.config.SingleServerConfig;
import org.redisson.misc.RedisURI;

/** A service of the fleet, on Redisson. service.go describes its lines. */
public final class Service {
    static final class Network {
        String address, cluster;
        Map<String, String> proxies;
    }

    static final class Job {
        String kind, name;
        int permits, clients, callers;
        boolean fresh;
        List<Arrival> arrivals = List.of();
        long work, pause, start, end;
    }

    static final class Arrival {
        long after;
        int client;
    }

    static final class Section {
        long asked, began, ended;
    }

    /** Waits for the lock or a permit, and returns what releases it. */
    interface Entrance {
        Runnable enter() throws InterruptedException;
    }

    public static void main(String[] args) {
        // Redisson's threads would keep the JVM alive, so it exits explicitly.
        try {
            serve();
            System.exit(0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    private static void serve() throws Exception {
        Gson json = new Gson();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Network network = json.fromJson(in.readLine(), Network.class);
        RedissonClient own = Redisson.create(config(network, false));
        System.out.println(json.toJson("Java " + System.getProperty("java.version")));
        ExecutorService threads = Executors.newCachedThreadPool();
        List<RedissonClient> small = new ArrayList<>();
        for (String line; (line = in.readLine()) != null; ) {
            Job job = json.fromJson(line, Job.class);
            List<RedissonClient> surplus = small.subList(Math.min(job.clients, small.size()), small.size());
            for (Future<Object> done : threads.invokeAll(surplus.stream().map(Service::shutdown).toList())) {
                done.get();
            }
            surplus.clear();
            while (small.size() < job.clients) {
                small.add(Redisson.create(config(network, true)));
            }
            List<RedissonClient> clients = small.isEmpty() ? List.of(own) : small;
            System.out.println(json.toJson(job.kind.isEmpty() ? List.of() : run(job, network, clients, threads)));
        }
    }

    private static Callable<Object> shutdown(RedissonClient client) {
        return Executors.callable(() -> client.shutdown());
    }

    private static List<Section> run(Job job, Network network, List<RedissonClient> clients, ExecutorService threads)
            throws Exception {
        List<Entrance> locks = clients.stream().map(client -> entrance(client, job)).toList();
        List<Future<List<Section>>> callers = new ArrayList<>();
        for (Entrance lock : locks) {
            Callable<Section> once = () -> job.fresh ? visit(job, network) : section(job, lock);
            for (int i = 0; i < job.callers; i++) {
                callers.add(threads.submit(() -> call(job, once)));
            }
        }
        for (Arrival arrival : job.arrivals) {
            sleepUntil(job.start + arrival.after);
            callers.add(threads.submit(() -> List.of(section(job, locks.get(arrival.client)))));
        }
        List<Section> all = new ArrayList<>();
        for (Future<List<Section>> done : callers) {
            all.addAll(done.get());
        }
        return all;
    }

    /** The default settings, but a small service has fewer threads and idle connections: many share a JVM. */
    private static Config config(Network network, boolean small) {
        Config config = new Config();
        if (small) {
            config.setNettyThreads(2).setThreads(2);
        }
        if (network.cluster.isEmpty()) {
            SingleServerConfig server = config.useSingleServer().setAddress("redis://" + network.address);
            if (small) {
                server.setConnectionMinimumIdleSize(2);
            }
            return config;
        }
        ClusterServersConfig cluster = config.useClusterServers();
        if (small) {
            cluster.setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);
        }
        cluster.addNodeAddress("redis://" + network.address)
                .setShardedSubscriptionMode(
                        network.cluster.equals("sharded") ? ShardedSubscriptionMode.ON : ShardedSubscriptionMode.OFF)
                .setNatMapper(uri -> {
                    String address = uri.getHost() + ":" + uri.getPort();
                    return new RedisURI("redis://" + network.proxies.getOrDefault(address, address));
                });
        return config;
    }

    private static Entrance entrance(RedissonClient client, Job job) {
        if (job.kind.startsWith("semaphore")) {
            RSemaphore semaphore = client.getSemaphore(job.name);
            semaphore.trySetPermits(job.permits);
            return () -> {
                semaphore.acquire();
                return semaphore::release;
            };
        }
        if (job.kind.startsWith("expirable")) {
            RPermitExpirableSemaphore semaphore = client.getPermitExpirableSemaphore(job.name);
            semaphore.trySetPermits(job.permits);
            return () -> {
                String id = semaphore.acquire(30, TimeUnit.SECONDS);
                return () -> semaphore.release(id);
            };
        }
        RLock lock = lock(client, job);
        return () -> {
            lock.lock();
            return lock::unlock;
        };
    }

    private static RLock lock(RedissonClient client, Job job) {
        return switch (job.kind) {
            case "fair" -> client.getFairLock(job.name);
            case "fenced" -> client.getFencedLock(job.name);
            case "spin" -> client.getSpinLock(job.name);
            case "read" -> client.getReadWriteLock(job.name).readLock();
            case "write" -> client.getReadWriteLock(job.name).writeLock();
            case "multi" -> client.getMultiLock(client.getLock(job.name), client.getLock(job.name + ":2"));
            default -> client.getLock(job.name);
        };
    }

    private static List<Section> call(Job job, Callable<Section> once) throws Exception {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        List<Section> sections = new ArrayList<>();
        sleepUntil(job.start + random.nextLong(job.pause + 1));
        while (now() < job.end) {
            sections.add(once.call());
            sleepUntil(Math.min(now() + job.pause / 2 + random.nextLong(job.pause + 1), job.end));
        }
        return sections;
    }

    private static Section section(Job job, Entrance lock) throws InterruptedException {
        Section s = new Section();
        s.asked = now();
        Runnable leave = lock.enter();
        s.began = now();
        sleepUntil(s.began + job.work);
        s.ended = now();
        leave.run();
        return s;
    }

    private static Section visit(Job job, Network network) throws InterruptedException {
        RedissonClient client = Redisson.create(config(network, true));
        try {
            return section(job, entrance(client, job));
        } finally {
            client.shutdown();
        }
    }

    private static long now() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }

    /** Thread.sleep rounds to milliseconds in Java 17. */
    private static void sleepUntil(long moment) {
        for (long left; (left = moment - now()) > 0; ) {
            LockSupport.parkNanos(1000 * left);
        }
    }
}
