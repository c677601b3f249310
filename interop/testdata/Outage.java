import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.RedisException;
import org.redisson.config.Config;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds two locks, and gives them up in two ways when it reads a line. It then prints how each way
 * has ended, and lives on until its input ends. The arguments are the URL of Redis and the
 * watchdog's timeout in milliseconds.
 */
public class Outage {
    static final Logger log = LoggerFactory.getLogger(Outage.class);

    static void askFirst(RLock lock) {
        if (lock.isHeldByCurrentThread()) lock.unlock();
    }

    static void asInTheManual(RLock lock) {
        // The test puts the manual's code here.
    }

    public static void main(String[] args) throws Exception {
        Config config = new Config().setLockWatchdogTimeout(Long.parseLong(args[1]));
        config.useSingleServer().setAddress(args[0]).setConnectionMinimumIdleSize(1).setRetryAttempts(1);
        RedissonClient client = Redisson.create(config);
        RLock asked = client.getLock("asked");
        RLock unlocked = client.getLock("unlocked");
        asked.lock();
        unlocked.lock();
        System.out.println("locked");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        input.readLine();
        report(() -> askFirst(asked));
        report(() -> asInTheManual(unlocked));
        input.readLine();
        System.exit(0);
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
