package naming

import "strings"

// IcebergRoot is the prefix of the Iceberg files of all tables in TablesBucket. The table id follows it.
const IcebergRoot = ".iceberg/"

// UploadsBucket is the hidden bucket with the files that engines have written below IcebergRoot, until their commit.
const UploadsBucket = "system.uploads"

// IsUploads reports whether a name is reserved for the tables of UploadsBucket.
func IsUploads(table string) bool { return strings.HasPrefix(table, UploadsBucket+".") }

// SplitIcebergKey returns the table id in a key below IcebergRoot, and the rest of the key.
func SplitIcebergKey(key string) (table, rest string, ok bool) {
	const maxDigits = 18
	below, isBelow := strings.CutPrefix(key, IcebergRoot)
	table, rest, ok = strings.Cut(below, "/")
	return table, rest, ok && isBelow && table != "" && table[0] != '0' && len(table) <= maxDigits &&
		strings.Trim(table, "0123456789") == ""
}

// SplitIcebergURL is SplitIcebergKey for the URL of a file in TablesBucket.
func SplitIcebergURL(url string) (table, rest string, ok bool) {
	key, isInLake := strings.CutPrefix(url, "s3://"+TablesBucket+"/")
	table, rest, ok = SplitIcebergKey(key)
	return table, rest, ok && isInLake
}

// CheckpointPrefix begins the names of the positions of streaming jobs. The value is the JSON of the summary properties
// by which a job finds its last snapshot, and CheckpointUser.
const CheckpointPrefix = "iceberg/"

// CheckpointUser is the property of a checkpoint with the user of its job.
const CheckpointUser = "tarn.user"
