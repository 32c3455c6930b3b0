package copy

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/naming"
)

// location is a parsed URL of the form s3://BUCKET[@REMOTE]/PATTERN. It has no percent-encoding.
type location struct {
	bucket  string
	remote  string // "": a bucket of this cluster
	pattern string

	skipsTemporary bool // wildcards do not match the names of unfinished files
	isUpload       bool // the keys are paths on the client's machine
}

const (
	wildcards = `*?[\`
	anyDepth  = "**"
)

// parseURL parses a URL. Its errors do not quote the URL, because it may contain a password.
func parseURL(url string) (l location, _ error) {
	host, pattern, _ := strings.Cut(strings.TrimPrefix(url, naming.URLScheme), "/")
	bucket, remote, hasRemote := strings.Cut(host, "@")
	_, badPattern := path.Match(pattern, "")
	problem := ""
	switch deep := strings.Count(pattern, anyDepth); {
	case strings.Contains(host, ":") || strings.Contains(pattern, "?endpoint="):
		problem = "cannot have credentials or an endpoint; an administrator names other servers with tarn remote create"
	case !naming.IsURL(url) || bucket == "" || (hasRemote && remote == "") || len(url) > 2*wire.MaxKeyBytes ||
		badPattern != nil:
		problem = "is malformed"
	case deep > 1 || (deep == 1 && !slices.Contains(strings.Split(pattern, "/"), anyDepth)):
		problem = "may have ** only once, and only between slashes"
	case host == naming.TablesBucket:
		problem = "names the gateway's bucket of tables; query the tables instead"
	default:
		return location{bucket: bucket, remote: remote, pattern: pattern}, nil
	}
	return l, fault.Errorf(fault.InvalidArgument, "the URL %s", problem).
		WithHint("s3://BUCKET/PREFIX/*.csv, or s3://BUCKET@REMOTE/PREFIX/*.csv")
}

func (l location) urlOf(key string) string {
	if l.isUpload {
		return uploadScheme + key
	}
	return naming.URLScheme + strings.TrimSuffix(l.bucket+"@"+l.remote, "@") + "/" + key
}

// prefix returns the pattern up to its first wildcard.
func (l location) prefix() string {
	return l.pattern[:strings.IndexAny(l.pattern+"*", wildcards)]
}

// roots returns the folder below which names such as country=IT become columns.
func (l location) roots() []string { return []string{path.Dir(l.urlOf(l.prefix()))} }

// matches reports whether the pattern matches a key, or one of its folders.
func (l location) matches(key string) bool {
	pattern := strings.Split(l.pattern, "/")
	if last := len(pattern) - 1; pattern[last] == "" {
		pattern[last] = "*"
	}
	return l.matchNames(pattern, strings.Split(key, "/"))
}

// matchNames matches the names between slashes.
func (l location) matchNames(pattern, names []string) bool {
	switch {
	case len(pattern) == 0:
		return len(names) == 0 || (!l.skips("*", names) && l.matchNames(nil, names[1:]))
	case len(names) == 0:
		return false
	case pattern[0] == anyDepth:
		return l.matchNames(pattern[1:], names) || (!l.skips("*", names) && l.matchNames(pattern, names[1:]))
	}
	isMatch, _ := path.Match(pattern[0], names[0]) // parseURL has checked the pattern
	return isMatch && !l.skips(pattern[0], names) && l.matchNames(pattern[1:], names[1:])
}

// temporaryMark matches the parts of a name with which programs mark a file that they will rename or delete.
var temporaryMark = regexp.MustCompile(`(?i)^(#|~|tmp_)|~$|\.tmp[._-]|` +
	`\.(tmp|temp|part|partial|filepart|crdownload|inprogress|swp|bak|crc|_copying_)$`)

// skips reports whether the first name is left out although it matches a pattern. A name such as _SUCCESS or .staging
// needs a pattern with the same first character, and a.csv.tmp needs one with ".tmp".
func (l location) skips(pattern string, names []string) bool {
	name := names[0]
	if source.IsAuxiliary(name) && !strings.HasPrefix(pattern, name[:1]) {
		return true
	}
	isPartition := len(names) > 1 && strings.Contains(name, "=") // its value is data, as in extension=.tmp
	if !l.skipsTemporary || isPartition {
		return false
	}
	isUnwanted := func(mark string) bool { return !strings.Contains(pattern, mark) }
	return slices.ContainsFunc(temporaryMark.FindAllString(name, -1), isUnwanted)
}
