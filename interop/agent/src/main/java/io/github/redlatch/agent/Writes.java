package io.github.redlatch.agent;

import com.google.gson.JsonObject;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;

/** Threads that repeat a JDBC transaction under the locks of its rows. README.md has the fields. */
final class Writes {
    private final List<RedissonClient> clients; // one for each thread
    private final String url;
    private final String prefix;
    private final String read;
    private final String update;
    private final String insert;
    private final int among;
    private final int rows;
    private final int lengthMs;

    Writes(Locks locks, Request request) {
        clients = request.texts("clients").stream().map(locks::client).toList();
        url = request.text("url");
        prefix = request.text("namePrefix", "");
        read = request.text("read");
        update = request.text("update");
        insert = request.text("insert");
        among = request.number("among", 1, 1, 1_000_000);
        rows = request.number("rows", 1, 1, among);
        lengthMs = request.number("lengthMs", 0, 1, 600_000);
        if (clients.isEmpty()) {
            throw new BadRequest("writes need clients");
        }
    }

    JsonObject run(ExecutorService threads) throws Exception {
        List<Connection> connections = new ArrayList<>();
        try {
            List<Load.Step> steps = new ArrayList<>();
            for (RedissonClient client : clients) {
                Connection db = DriverManager.getConnection(url);
                connections.add(db);
                db.setAutoCommit(false);
                work(db, drawKeys()); // a new connection is slower than one from a pool
                db.rollback();
                steps.add(() -> write(client, db));
            }
            return new Load(steps, lengthMs).run(threads);
        } finally {
            for (Connection db : connections) {
                db.close();
            }
        }
    }

    private long[] drawKeys() {
        return ThreadLocalRandom.current().longs(0, among).distinct().limit(rows).sorted().toArray();
    }

    private void write(RedissonClient client, Connection db) throws Exception {
        long[] keys = drawKeys();
        RLock[] members = Arrays.stream(keys).mapToObj(key -> client.getLock(prefix + key)).toArray(RLock[]::new);
        RLock lock = members.length == 1 ? members[0] : client.getMultiLock(members);
        lock.lock();
        try {
            work(db, keys);
            db.commit();
        } finally {
            // This call releases all members of a multi-lock at once, and unlock one after the other.
            lock.unlockAsync(Thread.currentThread().getId()).get();
        }
    }

    private void work(Connection db, long[] keys) throws SQLException {
        try (PreparedStatement statement = prepare(db, read, keys); ResultSet stock = statement.executeQuery()) {
            int available = 0;
            while (stock.next()) {
                available += stock.getLong(1) > 0 ? 1 : 0;
            }
            if (available != keys.length) {
                throw new SQLException("only " + available + " of " + keys.length + " rows have stock");
            }
        }
        try (PreparedStatement statement = prepare(db, update, keys)) {
            statement.executeUpdate();
        }
        try (PreparedStatement statement = prepare(db, insert, keys[0])) {
            statement.executeUpdate();
        }
    }

    private static PreparedStatement prepare(Connection db, String sql, long... arguments) throws SQLException {
        PreparedStatement statement = db.prepareStatement(sql);
        for (int i = 0; i < arguments.length; i++) {
            statement.setLong(i + 1, arguments[i]);
        }
        return statement;
    }
}
