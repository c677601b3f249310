package io.github.redlatch.agent;

import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.redisson.api.RLock;

/** A section of a load that draws its names at random. README.md has the fields. */
final class Drawing implements Load.Step {
    private final Locks locks;
    private final LockSpec pattern; // its name is the prefix of the drawn names
    private final int pool;
    private final int draw;
    private final int holdMs;

    Drawing(Locks locks, LockSpec pattern, Request request) {
        this.locks = locks;
        this.pattern = pattern;
        pool = request.number("pool", 1, 1, 1_000_000);
        draw = request.number("draw", 1, 1, pool);
        holdMs = request.number("holdMs", 0, 0, 600_000);
    }

    @Override
    public void run() throws Exception {
        int[] numbers = ThreadLocalRandom.current().ints(0, pool).distinct().limit(draw).sorted().toArray();
        RLock[] members = new RLock[draw];
        for (int i = 0; i < draw; i++) {
            String name = pattern.name() + numbers[i];
            members[i] = locks.make(new LockSpec(pattern.client(), pattern.kind(), name, List.of(), List.of(), ""));
        }
        RLock lock = draw == 1 ? members[0] : locks.client(pattern.client()).getMultiLock(members);
        if (draw == 1 && pattern.kind().equals("fenced")) {
            Compat.fenced(lock, "lockAndGetToken", new Class<?>[0]);
        } else {
            lock.lock();
        }
        try {
            Thread.sleep(holdMs);
        } finally {
            // This call releases all members of a multi-lock at once, and unlock one after the other.
            lock.unlockAsync(Thread.currentThread().getId()).get();
        }
    }
}
