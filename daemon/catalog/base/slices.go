package base

import "slices"

// Omit returns a new slice without the matching elements. It is nil instead of empty, as after decoding.
func Omit[T any](all []T, match func(T) bool) []T {
	return append([]T(nil), slices.DeleteFunc(slices.Clone(all), match)...)
}

// LastN returns the last n elements of a slice, or all if it has fewer. The result shares its memory.
func LastN[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

// WithoutName returns a copy of names with name removed.
func WithoutName(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}
