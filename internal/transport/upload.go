package transport

import "github.com/tarnlake/tarn/api/fault"

// Upload makes the node load files that only the client can read. The stream runs in a transaction, and has only
// application metadata. The client sends a list of UploadedFile. The node then sends one UploadStep after another, and
// the client answers each but the last.
type Upload struct {
	Table   string            `json:"table"`
	Options map[string]string `json:"options,omitempty"` // the flags of "tarn ingest", with underscores
	Roots   []string          `json:"roots,omitempty"`   // see source.Roots
}

// UploadedFile is a file of an Upload.
type UploadedFile struct {
	Path string `json:"path"` // absolute, and without links
	Size int64  `json:"size"`

	// Below is the part of the path below the directory that the user has named, or "".
	Below string `json:"below,omitempty"`

	// Given is wire.FileCheck.Path.
	Given string `json:"given,omitempty"`
}

// UploadStep is a message of the node during an Upload.
type UploadStep struct {
	// Read asks for bytes of a file.
	Read   string `json:"read,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	Length int    `json:"length,omitempty"`

	// List asks for some names in a directory, as a JSON array. It may be the log of a Delta, Hudi or Iceberg table.
	List string `json:"list,omitempty"`

	// Done ends the stream.
	Done *Uploaded `json:"done,omitempty"`
}

// Uploaded is the result of an Upload.
type Uploaded struct {
	Rows    int64        `json:"rows"`
	Notices []string     `json:"notices,omitempty"`
	Refusal *fault.Error `json:"refusal,omitempty"` // of the first file that was passed over
}
