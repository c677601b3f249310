package io.github.redlatch.agent;

import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Says which lock is meant. Two equal specs are one lock object of the agent: see {@link Locks}.
 *
 * <p>Only multi and red have members; a member may be of another client, which is how a RedLock
 * spans independent servers. The values are those of a grouped lock. With "in", the name is that
 * of a collection, and the only value is the key whose lock is meant.
 */
record LockSpec(String client, String kind, String name, List<LockSpec> members, List<Object> values, String in) {

    static LockSpec read(Request request) {
        return read(request, request.text("client"));
    }

    private static LockSpec read(Request request, String client) {
        String kind = request.text("kind");
        boolean composite = kind.equals("multi") || kind.equals("red");
        List<LockSpec> members = new ArrayList<>();
        for (Request member : request.objects("members")) {
            members.add(read(member, member.text("client", client)));
        }
        if (composite == members.isEmpty()) {
            throw new BadRequest("kind \"" + kind + "\" needs " + (composite ? "at least one member" : "no members"));
        }
        String name = composite ? "" : request.text("name");
        return new LockSpec(client, kind, name, members, values(request), request.text("in", ""));
    }

    private static List<Object> values(Request request) {
        String type = request.text("valueType", "String");
        List<Object> values = new ArrayList<>();
        for (String text : request.texts("values")) {
            switch (type) {
                case "String" -> values.add(text);
                case "Long" -> values.add(Long.valueOf(text));
                case "Integer" -> values.add(Integer.valueOf(text));
                case "UUID" -> values.add(UUID.fromString(text));
                default -> throw new BadRequest("unknown valueType \"" + type + "\"; there are String, Long, Integer and UUID");
            }
        }
        return values;
    }

    /** Whether this lock, or one of its members, belongs to the client. */
    boolean uses(String other) {
        return client.equals(other) || members.stream().anyMatch(member -> member.uses(other));
    }
}
