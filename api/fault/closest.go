package fault

import "strings"

// Closest returns the candidate most similar to name, or "" if none is similar. At most a third of the letters may
// differ; case is ignored. The first of several equally similar candidates wins. For example, "ordes" gives "orders".
func Closest(name string, candidates []string) string {
	const maxBytes = 64 // the time grows with the square of the length
	if len(name) > maxBytes {
		return ""
	}

	best := ""
	limit := max(1, len(name)/3) + 1
	for _, c := range candidates {
		if d := distance(strings.ToLower(name), strings.ToLower(c), limit); d < limit {
			best = c
			limit = d
		}
	}
	return best
}

// distance returns the edit distance from a to b (insertions, deletions, substitutions and transpositions), capped at
// limit.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}

	before := make([]int, len(b)+1)
	prev := make([]int, len(b)+1)
	cur := make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}

	for i := 1; i <= len(a); i++ {
		cur[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			cur[j] = min(prev[j]+1, cur[j-1]+1, prev[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				cur[j] = min(cur[j], before[j-2]+1)
			}
		}
		before, prev, cur = prev, cur, before
	}

	return prev[len(b)]
}
