import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.CompletionException;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.RedisException;
import org.redisson.config.Config;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds two multi-locks, each with a member in the slot of "dead" and one in the slot of "live".
 * When it reads a line, it releases them in two ways, and prints how each way ended. It then runs
 * until its input ends. The arguments are the URL of a cluster node and the watchdog's timeout in
 * milliseconds.
 */
public class MultiOutage {
    static final Logger log = LoggerFactory.getLogger(MultiOutage.class);

    static void asInTheManual(RLock seats) {
        // The test puts the manual's code here.
    }

    public static void main(String[] args) throws Exception {
        Config config = new Config().setLockWatchdogTimeout(Long.parseLong(args[1]));
        config.useClusterServers().addNodeAddress(args[0]).setMasterConnectionMinimumIdleSize(1).setRetryAttempts(1);
        RedissonClient client = Redisson.create(config);
        RLock plain = take(client, "plain");
        RLock manual = take(client, "manual");
        System.out.println("locked");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        input.readLine();
        report(plain::unlock);
        report(() -> asInTheManual(manual));
        input.readLine();
        System.exit(0);
    }

    static RLock take(RedissonClient client, String name) {
        RLock lock = client.getMultiLock(client.getLock("{dead}" + name), client.getLock("{live}" + name));
        lock.lock();
        return lock;
    }

    static void report(Runnable release) {
        try {
            release.run();
            System.out.println("returned");
        } catch (RedisException e) {
            System.out.println("threw");
        }
    }
}
