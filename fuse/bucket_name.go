package fuse

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// A key is split at its slashes, and each component is the name of a directory or file. Only a component that cannot be
// a name gets a suffix, so that the percent signs in Hive's partition names keep their meaning:
//
//	a//b            a/%/b           an empty component, "." and ".." get a %
//	a%file          a%file%         and so does a component that looks like an escaped name
//	a, beside a/b   a%file
//	xxx…x           xxx%3fa9…       a name beyond 255 bytes is cut, and ends with its hash

const (
	escapeSuffix = "%"
	fileSuffix   = "%file"
	hashBytes    = 16
)

var (
	needsEscape = regexp.MustCompile(`(^\.{0,2}|%file|%[0-9a-f]{32})%*$`)
	hashSuffix  = regexp.MustCompile(`%[0-9a-f]{32}$`)
)

// nameOf returns the name for a component of a key. isBeside is set for an object that has the same component as a
// directory.
func nameOf(component string, isBeside bool) string {
	name := component
	if needsEscape.MatchString(component) {
		name += escapeSuffix
	}
	if isBeside {
		name += fileSuffix
	}
	if len(name) <= unix.NAME_MAX {
		return name
	}

	hash := sha256.Sum256([]byte(name))
	tail := fmt.Sprintf("%%%x", hash[:hashBytes])
	end := unix.NAME_MAX - len(tail)
	for !utf8.RuneStart(name[end]) {
		end--
	}
	return name[:end] + tail
}

// componentOf is the inverse of nameOf, for a name that was not cut. ok is false if nameOf never returns the name.
func componentOf(name string) (component string, isBeside, ok bool) {
	component, isBeside = strings.CutSuffix(name, fileSuffix)
	if needsEscape.MatchString(component) {
		component = strings.TrimSuffix(component, escapeSuffix)
	}
	return component, isBeside, utf8.ValidString(name) && nameOf(component, isBeside) == name
}

// stemOf returns the start of the component for a name that was cut.
func stemOf(name string) (stem string, isCut bool) {
	stem = hashSuffix.ReplaceAllLiteralString(name, "")
	return stem, stem != name
}
