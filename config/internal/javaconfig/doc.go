// Package javaconfig detects the format of a Java service's configuration, and calls the reader for
// that format. It does not parse addresses or apply defaults; package config does both.
//
// # Order of precedence
//
// If several property sources have the same key, the first source in this list wins:
//
//  1. FileOptions.Profiles, which stands for the command line, and sets only the active profiles.
//  2. SPRING_APPLICATION_JSON (Spring only).
//  3. System properties: the -D options in _JAVA_OPTIONS, JDK_JAVA_OPTIONS and JAVA_TOOL_OPTIONS,
//     in this order.
//  4. Environment variables.
//  5. FileOptions.Fetched, the properties from a config server (Spring only).
//  6. The application files.
//
// Each framework orders its application files by the rules below. An earlier rule is stronger than
// a later rule. Everywhere, a later profile overrides an earlier profile, and a later document
// overrides an earlier document of the same file.
//
//   - Spring Boot: a profile-specific file overrides a plain file. The folder "config" overrides
//     its parent. Of the formats, .properties overrides .yml, which overrides .yaml. An imported
//     file ranks directly above the document that imports it.
//   - Quarkus: the folder "config" overrides its parent. Of the formats, .yaml overrides .yml,
//     which overrides .properties. A profile-specific file overrides a plain file. Within a file,
//     %prod.key overrides key.
//   - Micronaut: an environment-specific file overrides a plain file.
//
// A redisson.yaml has no property sources. Its variables take their values from the system
// properties and the environment. Bootstrap files are never applied; the readers only report what
// those files might change.
//
// properties.Sources.All puts the sources into this order, and the function "load" of each
// framework's package finds the files.
//
// # Limits
//
// One javafile.Budget pays for a whole load, in which the files may be read several times: with
// each inactive profile, for example. Each loop whose length the input multiplies must call Spend.
// test/limits has a file for each way to multiply, and its benchmark shows the costs.
//
// # Terms
//
// The readers use Spring's terms:
//
//   - A property source supplies keys with values: the environment, for example, or a document.
//   - A document is a file, or a part of a file between "---" separators. A profile-specific
//     document is active only with certain profiles.
//   - A placeholder, ${name} or ${name:default}, is resolved to the value of another property.
//   - Relaxed binding treats client-name, clientName and client_name as the same key. The spelling
//     with hyphens is the canonical form.
//
// They add these terms:
//
//   - The main file is the file that the caller passed to LoadFile.
//   - Custom keys are read by the service's own code, and not by Redisson's Spring Boot starter.
//   - A fault makes loading fail. A warning does not.
//   - A doubt says that Java may use another lock than Go, for example in another database. It
//     makes loading fail too, but the readers go on, and so can report further doubts.
package javaconfig
