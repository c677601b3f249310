package io.github.redlatch.agent;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;

/**
 * Takes free locks as the handlers of a service do: on a pooled thread, with a new name and a
 * bounded wait. README.md says what the result is.
 */
final class Handlers {
    private static final AtomicLong LAST_NAME = new AtomicLong();

    /** How long a section took until it had its lock, and in all. */
    private record Times(long lockNs, long sectionNs) {}

    private final RedissonClient client;
    private final String prefix;
    private final long waitMs;
    private final int lengthMs;
    private final int threads;
    private final int count;

    Handlers(Locks locks, Request request) {
        client = locks.client(request.text("client"));
        prefix = request.text("namePrefix", "");
        waitMs = request.number("waitMs");
        lengthMs = request.number("lengthMs", 0, 1, 600_000);
        threads = request.number("threads", 0, 0, 10_000);
        count = request.number("count", 0, 0, 1_000_000);
        if ((threads == 0) == (count == 0)) {
            throw new BadRequest("handlers need either \"threads\" or \"count\"");
        }
    }

    JsonObject run(ExecutorService pool) throws Exception {
        if (count > 0) {
            return atRandom(pool);
        }
        Load.Step step = this::section;
        return new Load(Collections.nCopies(threads, step), lengthMs).run(pool);
    }

    private JsonObject atRandom(ExecutorService pool) throws Exception {
        long[] arrivals = new Random().longs(count, 0, lengthMs * 1_000_000L).sorted().toArray();
        List<Future<Times>> running = new ArrayList<>();
        long began = System.nanoTime();
        for (long arrival : arrivals) {
            LockSupport.parkNanos(arrival - (System.nanoTime() - began));
            running.add(pool.submit(this::section));
        }
        List<Times> ended = new ArrayList<>();
        for (Future<Times> section : running) {
            ended.add(section.get());
        }
        long[] locks = ended.stream().mapToLong(Times::lockNs).sorted().toArray();
        long[] sections = ended.stream().mapToLong(Times::sectionNs).sorted().toArray();
        JsonObject value = new JsonObject();
        value.addProperty("sections", count);
        value.addProperty("lockMedianNs", locks[count / 2]);
        value.addProperty("medianNs", sections[count / 2]);
        value.addProperty("p99Ns", sections[count * 99 / 100]);
        return value;
    }

    private Times section() throws InterruptedException {
        long began = System.nanoTime();
        RLock lock = client.getLock(prefix + LAST_NAME.incrementAndGet());
        if (!lock.tryLock(waitMs, TimeUnit.MILLISECONDS)) {
            throw new IllegalStateException("tryLock returned false for " + lock.getName());
        }
        long lockNs = System.nanoTime() - began;
        lock.unlock();
        return new Times(lockNs, System.nanoTime() - began);
    }
}
