import java.nio.file.Files;
import java.nio.file.Path;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** The Java service: it counts orders in a file, as main.go does. */
public class Shop {
    public static void main(String[] args) throws Exception {
        Path file = Path.of(args[0]);
        Config config = new Config();
        config.useSingleServer().setAddress(System.getenv("REDIS_URL"));
        RedissonClient client = Redisson.create(config);
        RLock lock = client.getLock("lock:orders");
        System.out.println("Java begins");
        for (int i = 0; i < 1000; i++) {
            lock.lock();
            try {
                long count = Long.parseLong(Files.readString(file));
                Files.writeString(file, Long.toString(count + 1));
            } finally {
                try {
                    lock.unlock();
                } catch (IllegalMonitorStateException e) {
                    System.err.println("The lock was lost, so the count may be wrong: " + e);
                }
            }
        }
        System.out.println("Java has counted 1000 orders");
        client.shutdown();
    }
}
