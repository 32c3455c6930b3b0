package wire

// Restarts has, by the id of a sequence, how often it had been restarted when a write first took a value. The catalog
// rejects the write after another restart, because the sequence would repeat the values in the new rows.
type Restarts map[string]int
