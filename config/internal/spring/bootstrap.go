package spring

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

const onlyWithBootstrap = "applies only if the Java service reads bootstrap files"

// checkBootstrap adds a fault if a bootstrap.yml would change the Redis settings. Spring reads that
// file only with certain Spring Cloud libraries, so Go cannot know whether the file applies.
// inactive lists the profiles that have settings but are not active.
func (r *service) checkBootstrap(f fileSet, inactive []string) {
	var docs []*properties.Document
	if _, usual := properties.Application(r.Path); usual && len(f.folders) > 1 {
		f.names = []string{"bootstrap"}
		docs = r.loadBootstrap(f, r.active)
	}
	with := r.sources.Over(docs...)
	r.checkConfigServers(with, len(docs) > 0 || strings.HasPrefix(filepath.Base(r.Path), "bootstrap"))
	if len(docs) == 0 {
		return
	}
	for _, d := range docs {
		if p := with.Words(listIn(d, "spring.config.import")); len(p) > 0 && r.Fetched == "" {
			r.Doubt(p[0].Position, onlyWithBootstrap+", and may change the Redis settings", "move the import to the application file")
		}
	}
	active := with.ValueOf(activeProfiles)
	if len(properties.LookUpList(activeProfiles, r.sources.All()...)) > 0 {
		active = nil // another source sets the active profiles, and overrides the bootstrap files
	}
	for _, p := range r.withGroups(slices.Concat(active, includedBy(with, docs))) {
		if slices.Contains(inactive, p.Text) || !p.Known() && len(inactive) > 0 {
			r.Refuse(p.Position, onlyWithBootstrap, r.adviseProfiles())
			return
		}
	}
	if len(active) > 0 && r.usesProfile(properties.LookUpList(activeProfiles, with.All()...)) {
		r.Refuse(active[0].Position, onlyWithBootstrap, r.adviseProfiles())
		return
	}
	r.checkBootstrapServers(with)
}

// includedBy returns the profiles that the documents include.
func includedBy(s *properties.Sources, docs []*properties.Document) (included []properties.Property) {
	for _, d := range docs {
		included = append(included, s.Words(listIn(d, "spring.profiles.include"))...)
	}
	return included
}

// loadBootstrap returns the active documents of the bootstrap files. It uses the given profiles,
// and the profiles that the bootstrap files activate.
func (r *service) loadBootstrap(f fileSet, profiles []string) []*properties.Document {
	var docs []*properties.Document
	for _, path := range f.paths("") {
		docs = append(docs, r.Documents(path, "")...)
	}
	always := filter(docs, func(d *properties.Document) bool { return len(profileCondition(d)) == 0 })
	own := r.sources.WithFiles(always)
	profiles = slices.Clone(profiles)
	for _, p := range r.withGroups(slices.Concat(includedBy(own, always), own.ValueOf(activeProfiles))) {
		if !p.Known() { // the unknown name could be any profile
			profiles = append(profiles, f.profiles(r.Budget)...)
		} else if !slices.Contains(profiles, p.Text) {
			profiles = append(profiles, p.Text)
		}
	}
	for _, profile := range profiles {
		for _, path := range f.paths(profile) {
			docs = append(docs, r.Documents(path, "")...)
		}
	}
	return filter(docs, func(d *properties.Document) bool { return r.isActive(d, profiles) })
}

// lockIdentityKeys returns the keys that select the server and the database. It omits the
// credentials, which a Go program may set itself.
func lockIdentityKeys() []string {
	keys := slices.Concat(serverKeys, []string{"redisson.config", "redisson.file"})
	return slices.DeleteFunc(keys, func(key string) bool { return key == "username" || key == "password" })
}

// usesProfile reports whether activating the given profiles would change the server, the database
// or an import. That can happen if a value contains a placeholder such as
// ${spring.profiles.active}.
func (r *service) usesProfile(active []properties.Property) bool {
	with := r.sources.Over(properties.NewDocument(r.Budget, active...))
	names := []string{"spring.config.import", ownConfig, ownFile}
	for _, key := range lockIdentityKeys() {
		names = append(names, sinceBoot3+key, beforeBoot3+key)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return !slices.Equal(properties.Texts(with.ValueOf(name)), properties.Texts(r.sources.ValueOf(name)))
	})
}

// checkBootstrapServers adds a fault for each server key whose value the bootstrap files would
// change.
func (r *service) checkBootstrapServers(with *properties.Sources) {
	for _, key := range lockIdentityKeys() {
		for _, prefix := range []string{sinceBoot3, beforeBoot3} {
			a, b := with.ValueOf(prefix+key), r.sources.ValueOf(prefix+key)
			if len(b) > 0 && !b[0].Known() { // the code that reads the key reports this
				continue
			}
			if valueOrDefault(key, a) == valueOrDefault(key, b) {
				continue
			}
			what := onlyWithBootstrap
			if len(b) > 0 {
				what = "has a placeholder whose value " + what
			}
			r.Refuse(slices.Concat(a, b)[0].Position, what,
				"set "+javafile.EnvName(prefix+key)+" in the environment to the value that the Java service uses")
		}
	}
}
