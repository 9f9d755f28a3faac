// Package certs serves TLS with certificates from files. It reads the files again when they change, so a renewed
// certificate needs no restart. If the new files cannot be read or do not match, the old certificates stay in use.
//
// Read [Open] and [Store.Current] in certs.go first.
package certs
