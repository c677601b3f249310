package micronaut

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/properties"
)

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
