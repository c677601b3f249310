package io.github.redlatch.agent;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;

/**
 * The operations on a lock, by the name that a request gives. Each runs on the caller's thread and
 * blocks it as the Redisson method of that name does. An absent waitMs or leaseMs selects the
 * overload without that argument.
 */
final class LockOperations {
    private interface Operation {
        Object run(RLock lock, Request request) throws Exception;
    }

    private static final TimeUnit MS = TimeUnit.MILLISECONDS;
    private static final Class<?>[] NONE = {};
    private static final Map<String, Operation> OPERATIONS = new HashMap<>();

    static {
        OPERATIONS.put("lock", LockOperations::lock);
        OPERATIONS.put("tryLock", LockOperations::tryLock);
        OPERATIONS.put("unlock", LockOperations::unlock);
        OPERATIONS.put("forceUnlock", (lock, request) -> lock.forceUnlock());
        OPERATIONS.put("getName", (lock, request) -> lock.getName());
        OPERATIONS.put("isLocked", (lock, request) -> lock.isLocked());
        OPERATIONS.put("isHeldByThread", (lock, request) -> lock.isHeldByThread(request.number("threadId")));
        OPERATIONS.put("getHoldCount", (lock, request) -> lock.getHoldCount());
        OPERATIONS.put("remainTimeToLive", (lock, request) -> lock.remainTimeToLive());
        OPERATIONS.put("lockAsync", (lock, request) -> lock.lockAsync(request.number("threadId")).get());
        OPERATIONS.put("tryLockAsync", (lock, request) -> lock.tryLockAsync(request.number("threadId")).get());
        OPERATIONS.put("unlockAsync", (lock, request) -> lock.unlockAsync(request.number("threadId")).get());
        OPERATIONS.put("lockAndGetToken", (lock, request) -> Compat.fenced(lock, "lockAndGetToken", NONE));
        OPERATIONS.put("tryLockAndGetToken", LockOperations::tryLockAndGetToken);
        OPERATIONS.put("getToken", (lock, request) -> Compat.fenced(lock, "getToken", NONE));
    }

    private LockOperations() {
    }

    static boolean has(String name) {
        return OPERATIONS.containsKey(name);
    }

    static Object run(String name, RLock lock, Request request) throws Exception {
        return OPERATIONS.get(name).run(lock, request);
    }

    private static Object lock(RLock lock, Request request) {
        if (request.has("leaseMs")) {
            lock.lock(request.number("leaseMs"), MS);
        } else {
            lock.lock();
        }
        return null;
    }

    private static Object tryLock(RLock lock, Request request) throws InterruptedException {
        if (request.has("leaseMs")) {
            return lock.tryLock(request.number("waitMs", 0), request.number("leaseMs"), MS);
        }
        return request.has("waitMs") ? lock.tryLock(request.number("waitMs"), MS) : lock.tryLock();
    }

    private static Object unlock(RLock lock, Request request) {
        lock.unlock();
        return null;
    }

    private static Object tryLockAndGetToken(RLock lock, Request request) throws Exception {
        if (request.number("waitMs") < 0) {
            return Compat.fenced(lock, "tryLockAndGetToken", NONE);
        }
        Class<?>[] types = {long.class, TimeUnit.class};
        return Compat.fenced(lock, "tryLockAndGetToken", types, request.number("waitMs"), MS);
    }
}
