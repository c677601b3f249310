package quarkus

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/properties"
)

// otherSources lists the keys that add property sources or change their precedence.
var otherSources = []string{
	"config_ordinal", "smallrye.config.profile.parent", "mp.config.profile", "smallrye.config.source.file.locations",
	"quarkus.spring-cloud-config.enabled", "quarkus.kubernetes-config.enabled", "quarkus.kubernetes-config.secrets.enabled",
	"quarkus.consul-config.enabled", "quarkus.vault.secret-config-kv-path",
}

// doubt adds a doubt for each property source or key that Quarkus may read differently from this
// package.
func doubt(files properties.Files, in *properties.Sources, profiles []string) {
	files.DoubtKeys(in, otherSources...)
	files.DoubtSpellings(in, prefix)
	deciding, names := in.Deciding(prefix)
	for _, p := range deciding {
		if strings.Contains(p.Text, "$$") {
			files.Doubt(p.Position, "has two dollar signs, which Quarkus collapses into one", "load a copy with the intended value")
		}
		if p.Renumbered {
			files.Doubt(p.Position, "is read as a number here, but Quarkus keeps the digits as written", "put it in quotes")
		}
	}
	if files.Path == "" {
		return
	}
	folder := properties.Folders(files.Path)[0]
	keys := slices.Concat(names, otherSources, []string{prefix, "quarkus.profile", "config.profile", "config.locations"})
	for _, profile := range slices.Concat([]string{""}, profiles) {
		name := strings.TrimSuffix("microprofile-config-"+profile, "-") + ".properties"
		files.DoubtFile(filepath.Join(folder, "META-INF", name), keys)
	}
	doubtDotEnv(files, filepath.Join(folder, ".env"), keys)
}

// doubtDotEnv adds a doubt if a .env file may set one of the keys. It skips variables that are also
// set in the environment, because the environment overrides the file.
func doubtDotEnv(files properties.Files, path string, keys []string) {
	text, _ := files.Empty().Load(path)
	env := files.Environment()
	for line := range strings.Lines(text) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), "=")
		if _, set := env[name]; !set && !strings.HasPrefix(name, "#") {
			files.DoubtText(path, name, keys)
		}
	}
}
