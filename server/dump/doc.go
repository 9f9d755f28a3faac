// Package dump owns the format of an export: JSON Lines with a header, one flat object for each record, and an end that counts them.
// The same lines are the payload of EXPORT and IMPORT. docs/reference/export-format.md describes the fields.
//
// Each job is encoded once and parsed twice on its way, so the codec uses no reflection and does not allocate. The fuzz tests compare
// it with encoding/json.
//
// Read record.go first.
package dump
