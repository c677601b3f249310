import com.google.gson.Gson;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.misc.RedisURI;
import org.redisson.spring.starter.RedissonAutoConfigurationCustomizer;
import org.springframework.boot.Banner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.context.PropertyPlaceholderAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.MutablePropertySources;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Starts a Spring Boot service for each question in the file args[0], and writes into the file
 * args[1] what the starter would give to Redisson. No client is made, so nothing connects. What
 * differs between the releases is reached by reflection.
 */
public final class Oracle {
    /** A service. Its folder is on the class path, or is its working folder if it is unpacked. */
    static final class Question {
        String folder;
        boolean unpacked;
        Map<String, String> env;
        Map<String, String> system;
        String[] args;
    }

    /** Ends the start at the last moment before the starter makes the client. */
    static final class Resolved extends RuntimeException {
        final transient Config config;

        Resolved(Config config) {
            super(null, null, false, false);
            this.config = config;
        }
    }

    static class Service {
        @Bean
        RedissonAutoConfigurationCustomizer stop() {
            return config -> {
                throw new Resolved(config);
            };
        }
    }

    private static final String STARTER = "org.redisson.spring.starter.RedissonAutoConfiguration";
    private static final Class<?>[] SOURCES = {
        Service.class,
        PropertyPlaceholderAutoConfiguration.class,
        newest(STARTER + "V4", STARTER + "V2", STARTER),
        newest("org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration",
                "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration"),
    };

    private static Class<?> newest(String... names) {
        String name = Stream.of(names).filter(n -> ClassUtils.isPresent(n, null)).findFirst().orElseThrow();
        return ClassUtils.resolveClassName(name, null);
    }

    public static void main(String[] args) throws Exception {
        System.setProperty("org.springframework.boot.logging.LoggingSystem", "none");
        ((ch.qos.logback.classic.Logger) org.slf4j.LoggerFactory.getLogger("ROOT")).setLevel(ch.qos.logback.classic.Level.OFF);
        Gson json = new Gson();
        List<Map<String, Object>> answers = new ArrayList<>();
        for (Question question : json.fromJson(Files.readString(Path.of(args[0])), Question[].class)) {
            // Redisson's own variables can't be given another environment, but these come before it.
            question.env.forEach(System::setProperty);
            try {
                answers.add(describe(resolve(question)));
            } catch (RuntimeException e) {
                answers.add(Map.of("Fails", NestedExceptionUtils.getMostSpecificCause(e).toString()));
            }
            question.env.keySet().forEach(System::clearProperty);
        }
        Files.writeString(Path.of(args[1]), json.toJson(answers));
    }

    private static Config resolve(Question question) throws Exception {
        Path folder = Path.of(question.folder).toAbsolutePath();
        URL[] roots = question.unpacked ? new URL[0] : new URL[] {folder.toUri().toURL()};
        try (URLClassLoader classPath = new URLClassLoader(roots)) {
            DefaultResourceLoader resources = new DefaultResourceLoader(classPath);
            if (question.unpacked) {
                // A JVM can't change its working folder. The last "." keeps a relative name apart
                // from the absolute one, as it is there.
                resources.addProtocolResolver((location, loader) -> location.matches("file:(?!/).*")
                        ? loader.getResource("file:" + folder + "/./" + location.substring("file:".length()))
                        : null);
            }
            SpringApplication service = new SpringApplication(resources, SOURCES);
            service.setEnvironment(new StandardEnvironment() {
                @Override
                protected void customizePropertySources(MutablePropertySources sources) {
                    sources.addLast(new MapPropertySource(SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME, in(folder, question.system)));
                    sources.addLast(new SystemEnvironmentPropertySource(
                            SYSTEM_ENVIRONMENT_PROPERTY_SOURCE_NAME, in(folder, question.env)));
                }
            });
            service.setWebApplicationType(WebApplicationType.NONE);
            service.setBannerMode(Banner.Mode.OFF);
            service.setLogStartupInfo(false);
            service.setRegisterShutdownHook(false);
            service.setLazyInitialization(true);
            try (var context = service.run(question.args)) {
                context.getBean(RedissonClient.class);
            }
        } catch (RuntimeException e) {
            if (NestedExceptionUtils.getMostSpecificCause(e) instanceof Resolved resolved) {
                return resolved.config;
            }
            throw e;
        }
        throw new AssertionError("the starter has made a client");
    }

    private static Map<String, Object> in(Path folder, Map<String, String> values) {
        Map<String, Object> placed = new HashMap<>();
        values.forEach((name, value) -> placed.put(name, value.replace("{folder}", folder.toString())));
        return placed;
    }

    /** Returns null if this release has no such method. */
    private static Object call(Object on, String name, Object... arguments) {
        Method method = ReflectionUtils.findMethod(on.getClass(), name, ClassUtils.toClassArray(
                Stream.of(arguments).<Class<?>>map(Object::getClass).toList()));
        if (method == null) {
            return null;
        }
        ReflectionUtils.makeAccessible(method);
        return ReflectionUtils.invokeMethod(method, on, arguments);
    }

    private static Map<String, Object> describe(Config config) {
        Map<String, Object> answer = new HashMap<>();
        Object section;
        List<?> addresses;
        if ((section = call(config, "getSingleServerConfig")) != null) {
            addresses = List.of(call(section, "getAddress"));
            answer.put("Mode", "single");
        } else if ((section = call(config, "getSentinelServersConfig")) != null) {
            addresses = (List<?>) call(section, "getSentinelAddresses");
            answer.put("Mode", "sentinel");
            answer.put("Master", call(section, "getMasterName"));
            answer.put("SentinelUsername", call(section, "getSentinelUsername"));
            answer.put("SentinelPassword", call(section, "getSentinelPassword"));
        } else {
            section = call(config, "getClusterServersConfig");
            addresses = (List<?>) call(section, "getNodeAddresses");
            answer.put("Mode", "cluster");
        }
        answer.put("Database", call(section, "getDatabase"));
        List<RedisURI> servers = addresses.stream().map(address -> new RedisURI((String) address)).toList();
        answer.put("Servers", servers.stream().map(server -> server.getHost() + ":" + server.getPort()).toList());
        answer.put("TLS", servers.get(0).isSsl());
        for (String name : List.of("Username", "Password")) {
            answer.put(name, Objects.toString(call(config, "get" + name), (String) call(section, "get" + name)));
        }
        Object mapper = call(config, "getNameMapper");
        if (mapper == null || mapper.getClass().getSimpleName().equals("DefaultNameMapper")) {
            mapper = call(section, "getNameMapper");
        }
        answer.put("Names", List.of(call(mapper, "map", "order:1"), call(mapper, "map", "shop:order:1")));
        return answer;
    }
}
