// Package micronaut reads the configuration files of a Micronaut service. As Redisson's manual
// describes, they have the keys of a redisson.yaml under "redisson", spelt with hyphens.
package micronaut

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

const (
	prefix       = "redisson."
	environments = "micronaut.environments"
)

var (
	anyKey = regexp.MustCompile(`(?m)^micronaut[.:]|^redisson(\.|:(?s:.*))[a-z-]+-servers?-config`)
	// In Micronaut, a placeholder's default needs backticks if it contains a colon. Without
	// backticks, each colon starts a further fallback.
	quotedDefault = regexp.MustCompile("(\\$\\{[^:}]+:)`([^`]*)`\\}")
	fallbackChain = regexp.MustCompile("\\$\\{[^:}]+:[^`}]*:")
)

// deducedEnvironments lists the environments that Micronaut activates automatically when it detects
// the platform.
var deducedEnvironments = []string{"cloud", "k8s", "ec2", "gcp", "gae", "azure", "oraclecloud", "digitalocean", "heroku", "pcf", "ibm", "baremetal"}

// Recognises reports whether a file has keys of Micronaut.
func Recognises(text string) bool {
	return anyKey.MatchString(strings.TrimPrefix(text, javafile.ByteOrderMark))
}

// Read reads the main file, and the files for the active environments in the same folder.
func Read(text string, r *redissonyaml.Reader) {
	files := r.Files(text)
	in := files.Start()
	active := files.ProfilesFor(environments, in.ValueOf(environments))
	if p := in.Get("micronaut.config.files"); p.Text != "" {
		r.Refuse(p.Position, "names additional files for the Java service", "unset this variable, and load the file that contains the Redis settings")
	}
	if _, usual := properties.Application(r.Path); !usual {
		in.Files = files.Documents(r.Path, "")
	} else {
		for _, environment := range slices.Concat([]string{""}, active) {
			in.Files = append(in.Files, load(files, environment)...)
		}
		checkDeducedEnvironments(files, active)
		files.NoteUnchosen(active, files.ProfilesIn(filepath.Dir(r.Path)), func(environment string) string {
			return files.CreateEmpty("application", environment)
		})
	}
	for _, d := range in.Files {
		for i := range d.Properties {
			r.Spend(javafile.OnText, len(d.Properties[i].Text), 10)
			normalisePlaceholders(&d.Properties[i])
		}
	}
	if !r.Failed() {
		doubt(files, in, active)
		r.IfNoOwnFile = properties.MoveAway
		r.ReadFlat(prefix, in)
	}
}

// load returns the documents for one environment; "" selects the plain application files. It adds a
// fault if files of two formats have Redisson keys, because their precedence is not defined.
func load(files properties.Files, environment string) (all []*properties.Document) {
	for _, extension := range readFormats {
		path := filepath.Join(filepath.Dir(files.Path), strings.TrimSuffix("application-"+environment, "-")+extension)
		docs := files.Documents(path, "")
		if hasRedisson(files, docs) && hasRedisson(files, all) {
			files.FailIn(path, javafile.FileFault("contains Redisson keys, and so does another file with the same name", "keep them in only one of the files"))
		}
		all = append(all, docs...)
	}
	return all
}

func hasRedisson(files properties.Files, docs []*properties.Document) bool {
	return len((&properties.Sources{Files: docs, Budget: files.Budget}).NamesBelow(prefix)) > 0
}

func checkDeducedEnvironments(files properties.Files, active []string) {
	for _, environment := range deducedEnvironments {
		if !slices.Contains(active, environment) && hasRedisson(files, load(files, environment)) {
			files.FailIn("application-"+environment, javafile.FileFault("applies if Micronaut detects that environment",
				"if it does, list "+environment+" first in MICRONAUT_ENVIRONMENTS or in the profiles; otherwise remove the file"))
		}
	}
}

// normalisePlaceholders converts Micronaut's placeholders to Spring's syntax, which package
// properties resolves.
func normalisePlaceholders(p *properties.Property) {
	if fallbackChain.MatchString(p.Text) {
		p.Unknown = javafile.Unknown{What: "has a placeholder with a second colon", WayOut: "put backticks around a default value that contains a colon"}
	}
	p.Text = quotedDefault.ReplaceAllString(p.Text, "$1$2}")
}

const configClient = "micronaut.config-client.enabled"

var (
	readFormats  = []string{".yml", ".yaml", ".properties"}
	otherFormats = []string{".json", ".toml", ".groovy", ".conf"}
)

// doubt adds a doubt for each property source or key that Micronaut may read differently from this
// package.
func doubt(files properties.Files, in *properties.Sources, active []string) {
	files.DoubtKeys(in, configClient, "micronaut.config.import")
	files.DoubtSpellings(in, prefix)
	_, keys := in.Deciding(prefix)
	keys = append(keys, prefix)
	for _, variable := range []string{"MICRONAUT_APPLICATION_JSON", "SPRING_APPLICATION_JSON"} {
		files.DoubtText("$"+variable, files.Environment()[variable], keys)
	}
	if files.Path == "" {
		return
	}
	for _, folder := range properties.Folders(files.Path) {
		for _, environment := range slices.Concat([]string{""}, active, deducedEnvironments) {
			for _, format := range slices.Concat(readFormats, otherFormats) {
				ending := strings.TrimSuffix("-"+environment, "-") + format
				if folder != filepath.Dir(files.Path) || slices.Contains(otherFormats, format) {
					files.DoubtFile(filepath.Join(folder, "application"+ending), keys)
				}
				doubtBootstrap(files, filepath.Join(folder, "bootstrap"+ending), keys)
			}
		}
	}
}

// doubtBootstrap adds a doubt if the bootstrap file at path has Redis settings, or enables a config
// server.
func doubtBootstrap(files properties.Files, path string, keys []string) {
	files.DoubtFile(path, keys)
	quiet := files
	quiet.Report = files.Empty()
	docs := quiet.Documents(path, "")
	if quiet.Failed() || slices.Contains(otherFormats, filepath.Ext(path)) {
		files.DoubtFile(path, []string{configClient})
	} else if len(docs) > 0 {
		files.DoubtKeys(files.Start().Over(docs...), configClient)
	}
}
