// Package codec encodes a string, an integer or a UUID the same way as a Java service that uses
// Redisson, so that Go and Java find the same lock for that value. Pass the service's codec to the
// maplock or grouped package:
//
//	// In Java, with the default codec: redisson.getMap("carts").getLock(1001L)
//	cart := maplock.Of(client, "carts", codec.Kryo5, int64(1001))
//	err := redlatch.Run(ctx, cart.Lock(), checkOut)
//
// Redisson identifies the lock for a map key, and the values of a grouped lock, by a hash of their
// encoded form. No other lock needs a codec, because its name is its key in Redis.
//
// # What is not guaranteed
//
//   - Go acquires the same lock as Java only if it uses the same codec and the same type. Otherwise
//     it silently acquires a different lock.
//   - Only the four codecs listed under [Codec] are supported, with their default settings. An
//     application's custom ObjectMapper may encode values differently.
//
// # Which codec
//
// A map or set uses the codec that was passed to getMap or getSet, or else its client's codec. A
// grouped lock always uses its client's codec. With a CompositeCodec, a map uses the map key codec,
// and a set or grouped lock uses the value codec.
//
// Since Redisson 3.19, a client uses [Kryo5] unless its configuration specifies a codec. The
// default in older releases, JBoss Marshalling, is not supported. For a config.Config loaded from
// the service's file, pass the result of its JavaCodec method to [Parse].
//
// # Which type
//
// Use string for a Java String, int64 for a Long, and int32 for an Integer. An int could mean
// either, so it does not compile: write int64(id) or int32(id). Use [UUID] for a java.util.UUID; a
// type defined from UUID is treated as a plain string. Other objects are not supported; the page on
// [codecs] explains what to do for an enum.
//
// [codecs]: https://github.com/redlatch/redlatch/blob/main/docs/codecs.md#which-type
package codec
