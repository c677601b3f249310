package spring

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

const onlyWithBootstrap = "counts only if the Java service reads bootstrap files"

// checkBootstrap refuses what a bootstrap.yml beside the application's files would change. Spring
// reads that file only with certain libraries of Spring Cloud, and all other files win over it.
// inactive are the profiles whose settings do not count.
func (r *service) checkBootstrap(f family, inactive []string) {
	var docs []*properties.Document
	if _, usual := properties.Application(r.Path); usual && len(f.folders) > 1 {
		f.names = []string{"bootstrap"}
		docs = r.loadBootstrap(f, r.active)
	}
	with := r.spring.Over(docs...)
	r.checkConfigServers(with, len(docs) > 0 || strings.HasPrefix(filepath.Base(r.Path), "bootstrap"))
	if len(docs) == 0 {
		return
	}
	for _, d := range docs {
		if p := with.Words(listIn(d, "spring.config.import")); len(p) > 0 && r.Fetched == "" {
			r.Doubt(p[0].Position, onlyWithBootstrap+", and may change the settings of Redis", "move the import to the application's file")
		}
	}
	active := with.ValueOf(activeProfiles)
	if len(properties.LookUpList(activeProfiles, r.spring.All()...)) > 0 {
		active = nil // not those of bootstrap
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

// loadBootstrap returns the documents that count for the profiles of the application, and for those
// that the bootstrap files choose themselves.
func (r *service) loadBootstrap(f family, profiles []string) []*properties.Document {
	var docs []*properties.Document
	for _, path := range f.paths("") {
		docs = append(docs, r.Documents(path, "")...)
	}
	always := filter(docs, func(d *properties.Document) bool { return len(condition(d)) == 0 })
	own := &properties.Sources{Above: r.spring.Above, Env: r.spring.Env, Files: always}
	profiles = slices.Clone(profiles)
	for _, p := range r.withGroups(slices.Concat(includedBy(own, always), own.ValueOf(activeProfiles))) {
		if !p.Known() { // it can be any
			profiles = append(profiles, f.profiles()...)
		} else if !slices.Contains(profiles, p.Text) {
			profiles = append(profiles, p.Text)
		}
	}
	for _, profile := range profiles {
		for _, path := range f.paths(profile) {
			docs = append(docs, r.Documents(path, "")...)
		}
	}
	return filter(docs, func(d *properties.Document) bool { return r.counts(d, profiles) })
}

// placeKeys returns the keys that decide where a lock is. A program may set the log-in itself.
func placeKeys() (keys []string) {
	for _, key := range slices.Concat(serverKeys, []string{"redisson.config", "redisson.file"}) {
		if key != "username" && key != "password" {
			keys = append(keys, key)
		}
	}
	return keys
}

// usesProfile reports whether these active profiles would change the place of a lock by way of a
// placeholder.
func (r *service) usesProfile(active []properties.Property) bool {
	d := &properties.Document{}
	for _, p := range active {
		d.Add(p)
	}
	with := r.spring.Over(d)
	names := []string{"spring.config.import", ownConfig, ownFile}
	for _, key := range placeKeys() {
		names = append(names, sinceBoot3+key, beforeBoot3+key)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return !slices.Equal(properties.Texts(with.ValueOf(name)), properties.Texts(r.spring.ValueOf(name)))
	})
}

// checkBootstrapServers refuses keys that have another value with the bootstrap files.
func (r *service) checkBootstrapServers(with *properties.Sources) {
	for _, key := range placeKeys() {
		for _, prefix := range []string{sinceBoot3, beforeBoot3} {
			a, b := with.ValueOf(prefix+key), r.spring.ValueOf(prefix+key)
			if len(b) > 0 && !b[0].Known() { // it is refused where it is needed
				continue
			}
			if meaning(key, a) == meaning(key, b) {
				continue
			}
			what := onlyWithBootstrap
			if len(b) > 0 {
				what = "has a placeholder whose value " + what
			}
			r.Refuse(slices.Concat(a, b)[0].Position, what,
				"set "+javafile.EnvName(prefix+key)+" in the environment to the value that the Java service has")
		}
	}
}
