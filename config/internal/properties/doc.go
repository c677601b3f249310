// Package properties has the flat keys that Java frameworks make of .properties and YAML files. It
// looks them up in the order of their sources, and replaces their placeholders.
package properties
