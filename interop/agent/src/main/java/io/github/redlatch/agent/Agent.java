package io.github.redlatch.agent;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;

/**
 * Hands each request to the thread that it names. {@link #handle} itself never blocks on Redis, so
 * a request that stops another one is always read.
 */
final class Agent {
    private final Replies replies;
    private final Locks locks = new Locks();
    private final Map<String, NamedThread> threads = new ConcurrentHashMap<>();
    private final Map<Long, Section> sections = new ConcurrentHashMap<>();
    /** What each client holds by holdMany, so that it is not collected. */
    private final Map<String, Holding> holdings = new ConcurrentHashMap<>();
    /**
     * For what blocks but belongs to no named thread: opening and closing clients, sections,
     * holdings, loads.
     */
    private final ExecutorService background = Executors.newCachedThreadPool(work -> {
        Thread thread = new Thread(work, "agent-background");
        thread.setDaemon(true);
        return thread;
    });

    Agent(Replies replies) {
        this.replies = replies;
    }

    void handle(String line) {
        Request request;
        long id;
        try {
            request = Request.parse(line);
            id = request.id();
        } catch (BadRequest e) {
            replies.malformed(e);
            return;
        }
        try {
            dispatch(id, request);
        } catch (RuntimeException e) {
            replies.answer(id, () -> {
                throw e;
            });
        }
    }

    private void dispatch(long id, Request request) {
        String operation = request.operation();
        switch (operation) {
            case "open":
                background.execute(() -> replies.answer(id, () -> open(request)));
                return;
            case "close":
                background.execute(() -> replies.answer(id, () -> close(request)));
                return;
            case "thread":
                replies.answer(id, () -> thread(request).id());
                return;
            case "asleep":
                replies.answer(id, () -> thread(request).asleep());
                return;
            case "section":
                section(id, request);
                return;
            case "stop":
                replies.answer(id, () -> stop(request));
                return;
            case "holdMany":
                background.execute(() -> replies.answer(id, () -> holdMany(request)));
                return;
            case "load":
                background.execute(() -> replies.answer(id, () -> load(request)));
                return;
            case "handlers":
                background.execute(() -> replies.answer(id, () -> new Handlers(locks, request).run(background)));
                return;
            case "writes":
                background.execute(() -> replies.answer(id, () -> new Writes(locks, request).run(background)));
                return;
            case "call":
                thread(request).submit(() -> call(id, request));
                return;
            case "sleepers":
                replies.answer(id, () -> synchronizer(LockSpec.read(request)).sleepers());
                return;
            default:
                lockOperation(id, operation, request);
        }
    }

    private void lockOperation(long id, String operation, Request request) {
        if (!LockOperations.has(operation)) {
            throw new BadRequest("unknown operation \"" + operation + "\"; README.md lists them");
        }
        thread(request).submit(() -> replies.answer(id, () -> {
            RLock lock = locks.get(LockSpec.read(request));
            return LockOperations.run(operation, lock, request);
        }));
    }

    private void call(long id, Request request) {
        CompletionStage<Object> result;
        try {
            result = synchronizer(LockSpec.read(request)).call(request);
        } catch (Exception e) {
            result = CompletableFuture.failedFuture(e);
        }
        CompletableFuture<Object> done = result.toCompletableFuture();
        done.whenComplete((value, failure) -> replies.answer(id, done::get));
    }

    private Synchronizer synchronizer(LockSpec spec) {
        return Synchronizer.of(locks.client(spec.client()), spec);
    }

    private Load.Step step(LockSpec spec) throws Exception {
        if (Synchronizer.isKind(spec.kind())) {
            return synchronizer(spec).section();
        }
        RLock lock = locks.get(spec);
        return () -> {
            lock.lock();
            lock.unlock();
        };
    }

    /** Takes the locks in their order, fenced ones with their tokens, and releases them backwards. */
    private Load.Step stepOneByOne(List<LockSpec> specs) throws Exception {
        List<RLock> members = new ArrayList<>();
        for (LockSpec spec : specs) {
            members.add(locks.get(spec));
        }
        return () -> {
            for (int i = 0; i < members.size(); i++) {
                if (specs.get(i).kind().equals("fenced")) {
                    Compat.fenced(members.get(i), "lockAndGetToken", new Class<?>[0]);
                } else {
                    members.get(i).lock();
                }
            }
            for (int i = members.size() - 1; i >= 0; i--) {
                members.get(i).unlock();
            }
        };
    }

    private NamedThread thread(Request request) {
        return threads.computeIfAbsent(request.text("thread"), NamedThread::new);
    }

    private Object open(Request request) throws Exception {
        RedissonClient client = locks.open(request.text("client"), request.text("yaml"), request.text("namePrefix", ""));
        JsonObject value = new JsonObject();
        value.addProperty("clientId", client.getId());
        return value;
    }

    private Object close(Request request) {
        String client = request.text("client");
        locks.close(client);
        holdings.remove(client);
        return null;
    }

    private void section(long id, Request request) {
        // Registered before it runs, so that a stop sent right behind it finds it.
        Section section = new Section(id, request, replies);
        sections.put(id, section);
        background.execute(() -> replies.answer(id, () -> {
            try {
                LockSpec spec = LockSpec.read(request);
                return section.run(locks.client(spec.client()), locks.get(spec));
            } finally {
                sections.remove(id);
            }
        }));
    }

    private Object stop(Request request) {
        Section section = sections.get(request.number("target"));
        if (section != null) {
            section.stop();
        }
        return section != null;
    }

    private Object holdMany(Request request) throws InterruptedException {
        Holding holding = new Holding(request);
        holdings.put(request.text("client"), holding);
        return holding.take(locks.client(request.text("client")));
    }

    private Object load(Request request) throws Exception {
        List<Load.Step> callers = new ArrayList<>();
        for (Request lock : request.objects("locks")) {
            LockSpec spec = LockSpec.read(lock);
            if (request.has("pool")) {
                callers.add(new Drawing(locks, spec, request));
            } else {
                callers.add(request.flag("oneByOne") ? stepOneByOne(spec.members()) : step(spec));
            }
        }
        if (callers.isEmpty()) {
            throw new BadRequest("a load needs locks");
        }
        return new Load(callers, request.number("lengthMs", 0, 1, 600_000)).run(background);
    }

    /**
     * Shuts all clients down, at the same time and within a few seconds. What named threads wait
     * for is not waited for: they are daemons and end with the JVM.
     */
    void close() {
        sections.values().forEach(Section::stop);
        for (String name : locks.names()) {
            background.execute(() -> locks.close(name));
        }
        background.shutdown();
        try {
            background.awaitTermination(4, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
