// Package codec encodes a string, a long, an int or a UUID as Redisson's codecs do.
//
// # Overview
//
// Most locks need no codec: their name is their key in Redis. But Redisson finds the lock of a
// map's key (package maplock) and the values of a grouped lock by a hash of their encoded form. Go
// takes the same lock only with the same codec and the same type. With another one it takes
// another lock, and no error says so.
//
// # Which codec
//
// A map or a set has the codec that was given to getMap or getSet, and else that of its client. A
// grouped lock always has that of its client. A client whose configuration names no codec has
// [Kryo5] since Redisson 3.19. The default of older releases, JBoss Marshalling, is not offered.
//
// # Which type
//
// A String in Java is a string here, a Long an int64, and an Integer an int32. An int could mean
// either, so it does not compile: write int64(id) or int32(id). A java.util.UUID is a [UUID]; a
// type that is defined as one is a string again. Other objects are not offered.
package codec
