package spring

import (
	"regexp"
	"strconv"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// release is a Spring Boot version, such as 305 for 3.5. Zero means unknown.
type release int

const (
	boot24 release = 204 // the oldest release whose loading rules this package follows
	boot30 release = 300 // moves the keys to spring.data.redis
	boot31 release = 301 // from here on, the starter uses the key "url"
	boot35 release = 305 // from here on, the database comes from the URL
	boot40 release = 400 // from here on, the username comes from the URL
)

var releaseForm = regexp.MustCompile(`^([2-9])\.(\d{1,2})(\.\w+)?$`)

// releaseOf parses FileOptions.SpringBoot.
func releaseOf(text string, report *javafile.Report) release {
	var r release
	if m := releaseForm.FindStringSubmatch(text); m != nil {
		major, _ := strconv.Atoi(m[1]) // cannot fail, because the pattern matches only digits
		minor, _ := strconv.Atoi(m[2])
		r = release(100*major + minor)
	}
	if text != "" && r < boot24 {
		report.Wrong(javafile.Position{Key: "the Spring Boot release"}, javafile.Quote(text), "2.4 or later, such as 2.7 or 3.5.16")
	}
	return r
}

// before reports whether r is known and is older than other.
func (r release) before(other release) bool { return r != 0 && r < other }

func (r *starter) adviseRelease() string {
	return r.Advise("SpringBoot", "specify the release in FileOptions.SpringBoot")
}
