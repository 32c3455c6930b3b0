package codec

import "slices"

// Profile sets the trade-off between write time, scan time and size. The zero value is Default.
type Profile uint8

const (
	// Default is for frequent scans: as small as possible while decoding is
	// fast.
	Default Profile = iota
	// Fast is for segments that will soon be merged. It tries only encodings
	// whose size is known after one pass over the values.
	Fast
	// Compact is for segments that are rarely read. It also uses zstd, for
	// numbers and text.
	Compact
)

// Profiles lists the names of the profiles, indexed by Profile.
var Profiles = []string{Default: "default", Fast: "fast", Compact: "compact"}

// String returns the profile's name.
func (p Profile) String() string {
	if int(p) >= len(Profiles) {
		return "profile ?"
	}
	return Profiles[p]
}

// ParseProfile returns the profile with that name. An empty name means Default.
func ParseProfile(name string) (Profile, bool) {
	if name == "" {
		return Default, true
	}
	i := slices.Index(Profiles, name)
	return Profile(max(i, 0)), i >= 0
}
