package io.github.redlatch.agent;

import com.google.gson.JsonObject;
import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Threads that lock and unlock again and again, and measure how long that takes. README.md says
 * what the result is.
 */
final class Load {
    /** Has the CPU time of this process. */
    private static final OperatingSystemMXBean PROCESS =
            (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();

    /** One section. */
    interface Step {
        void run() throws Exception;
    }

    private final long lengthNs;
    private final List<Step> steps; // one for each thread
    private final AtomicLong inTime = new AtomicLong();
    private final AtomicReference<Exception> firstError = new AtomicReference<>();

    Load(List<Step> steps, int lengthMs) {
        this.steps = steps;
        lengthNs = lengthMs * 1_000_000L;
    }

    JsonObject run(ExecutorService threads) throws Exception {
        long[][] times = new long[steps.size()][];
        CountDownLatch running = new CountDownLatch(times.length);
        long cpu = PROCESS.getProcessCpuTime();
        long began = System.nanoTime();
        for (int i = 0; i < times.length; i++) {
            int caller = i;
            threads.execute(() -> {
                try {
                    times[caller] = repeat(steps.get(caller), began);
                } finally {
                    running.countDown();
                }
            });
        }
        running.await();
        cpu = PROCESS.getProcessCpuTime() - cpu;
        if (firstError.get() != null) {
            throw firstError.get();
        }
        long[] all = Arrays.stream(times).flatMapToLong(Arrays::stream).sorted().toArray();
        JsonObject value = new JsonObject();
        value.addProperty("sections", all.length);
        value.addProperty("inTime", inTime.get());
        value.addProperty("medianNs", all[all.length / 2]);
        value.addProperty("p99Ns", all[(int) (all.length * 99L / 100)]);
        value.addProperty("cpuNs", cpu);
        return value;
    }

    /** Returns how long each section took, in nanoseconds. */
    private long[] repeat(Step step, long began) {
        long[] times = new long[64];
        int count = 0;
        try {
            boolean over = false;
            for (long from = System.nanoTime(); !over && firstError.get() == null; ) {
                step.run();
                long now = System.nanoTime();
                if (count == times.length) {
                    times = Arrays.copyOf(times, 2 * count);
                }
                times[count++] = now - from;
                over = now - began > lengthNs;
                if (!over) {
                    inTime.incrementAndGet();
                }
                from = now;
            }
        } catch (Exception e) {
            firstError.compareAndSet(null, e);
        }
        return Arrays.copyOf(times, count);
    }
}
