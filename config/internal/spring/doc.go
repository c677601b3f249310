// Package spring reads the files of a Spring Boot service in two steps. The profiles and the
// imports say which documents count, and in which order: that gives a service. Then a starter looks
// up the keys that Redisson's starter reads. A value that can't be known is a fault only if it is
// needed.
package spring
