package schema

import (
	"fmt"

	"github.com/tarnlake/tarn/api/ident"
)

// UniqueNames returns a copy of names in which duplicates, ignoring case, have a numeric suffix: a, a_2. Many readers
// would otherwise keep only one of the columns. A generated name never collides with another name.
func UniqueNames(names []string) []string {
	taken := make(map[string]bool, len(names))
	for _, name := range names {
		taken[ident.Fold(name)] = true
	}

	if len(taken) == len(names) {
		return names
	}

	out := make([]string, len(names))
	seen := map[string]int{}
	for i, name := range names {
		key := ident.Fold(name)
		out[i] = name
		for seen[key]++; seen[key] > 1; seen[key]++ {
			out[i] = fmt.Sprintf("%s_%d", name, seen[key])
			if low := ident.Fold(out[i]); !taken[low] {
				taken[low] = true
				break
			}
		}
	}

	return out
}
