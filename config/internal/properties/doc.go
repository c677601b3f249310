// Package properties turns .properties and YAML files into flat keys, as Java frameworks do. It
// looks keys up in the property sources, and resolves placeholders. Package javaconfig lists the
// order of precedence and explains the terms.
package properties
