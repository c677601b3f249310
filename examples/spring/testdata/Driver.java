import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Iterator;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.scheduling.support.CronExpression;

/**
 * Lets the tests call RunOnce. All calls have one thread, as Spring's jobs have by default. The JVM
 * ends with its input, so that it never outlives a test.
 *
 * <p>With the argument "service", it runs ReportJob. Otherwise each line of the input is a call:
 * name, cron line, zone, time and "interrupted", separated by tabs. The last two can be empty. The
 * work prints its due time, and reads how to end. The last answer says how the call has ended.
 */
public class Driver {
    private static final Iterator<String> INPUT =
            new BufferedReader(new InputStreamReader(System.in)).lines().iterator();

    public static void main(String[] args) {
        if (args[0].equals("service")) {
            ReportJob.main(new String[0]);
            INPUT.hasNext();
        } else {
            Config config = new Config();
            config.useSingleServer().setAddress(System.getenv("REDIS_URL")).setTimeout(60_000);
            RedissonClient redisson = Redisson.create(config);
            while (INPUT.hasNext()) {
                System.out.println(call(redisson, INPUT.next().split("\t", -1)));
            }
        }
        System.exit(0);
    }

    private static String call(RedissonClient redisson, String[] words) {
        String name = words[0];
        String line = words[1];
        ZoneId zone = ZoneId.of(words[2]);
        if (words[4].equals("interrupted")) {
            Thread.currentThread().interrupt();
        }
        String end = "returned";
        try {
            if (words[3].isEmpty()) {
                RunOnce.runOnce(redisson, name, line, zone, Driver::work);
            } else {
                ZonedDateTime now = Instant.parse(words[3]).atZone(zone);
                RunOnce.runAt(redisson, name, CronExpression.parse(line), now, Driver::work);
            }
        } catch (Exception e) {
            end = "threw " + e;
        }
        return Thread.interrupted() ? end + ", interrupted" : end;
    }

    private static void work(Instant due) {
        System.out.println("began " + due);
        switch (INPUT.next()) {
            case "throw" -> throw new IllegalStateException("the work has failed");
            case "interrupt" -> Thread.currentThread().interrupt();
            default -> { }
        }
    }
}
