// Package archive reads what `disqo import` restores: export files, and the folders that BACKUP wrote. It checks all of them first, and
// then yields their records as lines of package dump. Bodies stay on disk.
//
// Read archive.go first. file.go checks and indexes an export, which decode.go and lines.go read. folder.go reads the AOF of one node,
// and backup.go merges several into a temporary export. index.go, latest.go and lists.go choose and order the records.
package archive
