// Package durable tests what a broker keeps on disk: after restarts and kills, on full and failing disks, and in
// backups. To run one test:
//
//	go test -tags integration ./server/tests/durable -run TestRestartKeepsJobs -v
package durable
