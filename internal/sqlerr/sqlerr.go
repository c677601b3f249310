// Package sqlerr reads the codes of a database's errors. It needs no driver's types, because the
// root module depends on no driver. It reads no text, because a message can quote a user's key.
package sqlerr

import (
	"errors"
	"reflect"
)

// MySQLNumber returns the number of the MySQL error that err is or wraps, such as 1213 for a
// deadlock. It returns 0 for nil, and for an error that the server has not sent.
func MySQLNumber(err error) int {
	return int(field[uint16](err, "Number"))
}

// State returns the SQLSTATE of the error that err is or wraps, or "". PostgreSQL's drivers have a
// method for the code, and MySQL's driver has a field.
func State(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	if state := field[[5]byte](err, "SQLState"); state != [5]byte{} {
		return string(state[:])
	}
	return ""
}

// field returns the first field with this name and type in the tree of err, or the zero value.
func field[T comparable](err error, name string) T {
	var zero T
	if value := reflect.Indirect(reflect.ValueOf(err)); value.Kind() == reflect.Struct {
		if f, has := value.Type().FieldByName(name); has && f.Type == reflect.TypeFor[T]() {
			if found, err := value.FieldByIndexErr(f.Index); err == nil { // an embedded pointer can be nil
				return found.Interface().(T)
			}
		}
	}
	switch wrapper := err.(type) { //nolint:errorlint // this is the walk through the tree
	case interface{ Unwrap() error }:
		return field[T](wrapper.Unwrap(), name)
	case interface{ Unwrap() []error }:
		for _, inner := range wrapper.Unwrap() {
			if found := field[T](inner, name); found != zero {
				return found
			}
		}
	}
	return zero
}
