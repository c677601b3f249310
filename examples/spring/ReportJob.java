import java.time.ZoneId;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** The Spring service. It shares its job with main.go, whose comment says how to start both. */
@EnableScheduling
public class ReportJob {
    private static final String LINE = "*/3 * * * * *";
    private static final String ZONE = "Asia/Shanghai";

    private final RedissonClient redisson;

    ReportJob(RedissonClient redisson) {
        this.redisson = redisson;
    }

    @Scheduled(cron = LINE, zone = ZONE)
    void report() throws InterruptedException {
        RunOnce.runOnce(redisson, "lock:job:report", LINE, ZoneId.of(ZONE),
                due -> System.out.println("Java writes the report of " + due));
    }

    public static void main(String[] args) {
        Config config = new Config();
        config.useSingleServer()
                .setAddress(System.getenv().getOrDefault("REDIS_URL", "redis://127.0.0.1:6379"));
        AnnotationConfigApplicationContext spring = new AnnotationConfigApplicationContext();
        spring.registerBean(RedissonClient.class, () -> Redisson.create(config));
        spring.register(ReportJob.class);
        spring.refresh();
    }
}
