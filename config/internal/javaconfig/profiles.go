package javaconfig

import (
	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

// withProfiles returns the input as if the java command named these profiles.
func (in input) withProfiles(profiles ...string) input {
	in.Profiles, in.WithoutProfile = profiles, false
	return in
}

// doubtProfiles adds a doubt if the user may have forgotten or mistyped a profile that matters.
func (r reading) doubtProfiles() {
	for _, profile := range r.Unchosen {
		if r.hasSameLocks(r.input.withProfiles(profile).read(r.format)) {
			continue
		}
		wayOut := r.input.Advise("Profiles", "set FileOptions.Profiles") + " with the Java service's profiles"
		if r.IfChosenIsRight == "" {
			wayOut += `, or with "default" if it has none`
		} else { // "default" would activate settings that the service does not have
			wayOut += "; " + r.IfChosenIsRight
		}
		r.Doubt(javafile.Position{Key: "the profile " + javafile.Quote(profile)},
			"is not active, and may specify different servers or a different database", wayOut)
		return
	}
}

// checkDefaultProfile compares the two meanings of "default", which is also a name that a java
// command can give. If the files or the environment name other profiles, the user can hardly mean
// that the service has none, so that is a doubt.
func (r reading) checkDefaultProfile() {
	if !r.input.WithoutProfile || r.ActiveKey == "" {
		return
	}
	byName := r.input.withProfiles(properties.NoProfile).read(r.format)
	if r.Failed() && byName.Failed() || !r.Failed() && r.hasSameLocks(byName) {
		return
	}
	at := javafile.Position{Key: `the profile "default"`}
	ifNamed := `if the java command itself names "default", also set ` + javafile.EnvName(r.ActiveKey) + "=default in the environment"
	if r.ActiveBy.Key != "" {
		r.Doubt(at, "means that no profile is active, but "+r.ActiveBy.String()+" names a profile that may specify different servers or a different database",
			r.input.Advise("Profiles", "set FileOptions.Profiles")+" with the Java service's profiles; "+ifNamed)
	} else if !byName.Failed() {
		r.Warn(at, "means that no profile is active, but a profile with that name would have different settings; "+ifNamed)
	}
}
