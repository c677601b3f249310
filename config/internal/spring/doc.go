// Package spring reads the configuration of a Spring Boot service in two steps. First, the type
// service follows the profiles and imports, and builds the property sources. Then the type starter
// looks up the keys that Redisson's Spring Boot starter reads. A value that cannot be determined is
// a fault only if it is needed. Package javaconfig lists the order of precedence and explains the
// terms.
package spring
