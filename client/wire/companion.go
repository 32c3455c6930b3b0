package wire

import "strings"

// Suffixes of companion tables, which the catalog creates, renames and drops together with their parent table.
const (
	LogSuffix     = "$log"     // the records of a typed topic; see TopicFields
	RejectsSuffix = "$rejects" // its records that did not become rows; see RejectFields
	FeedSuffix    = "$changes" // the change feed; see FeedFields
)

// SplitCompanion returns the parent table and the suffix of a companion table. For any other table it returns the name and "".
func SplitCompanion(name string) (parent, suffix string) {
	at := strings.LastIndexByte(name, '$')
	if at < 0 {
		return name, ""
	}
	switch name[at:] {
	case LogSuffix, RejectsSuffix, FeedSuffix:
		return name[:at], name[at:]
	}
	return name, ""
}

// IsCompanion reports whether name is a companion table name.
func IsCompanion(name string) bool {
	_, suffix := SplitCompanion(name)
	return suffix != ""
}

// IsFeed reports whether name is a change feed name.
func IsFeed(name string) bool { return strings.HasSuffix(name, FeedSuffix) }

// HasRawRecords reports whether name is a typed topic's log or rejected-records table. Policies and masks cannot filter raw records.
func HasRawRecords(name string) bool { return IsCompanion(name) && !IsFeed(name) }
