// Package command has the table of all commands. Read table.go first: it names the function of each command, and says
// where it runs. sentinel_table.go is the table of sentinel-port. Flags, permissions and options are in package catalog.
//
// A function gets a session.Session and the arguments, and writes one reply. It keeps no state and does not depend on
// connections. The functions are grouped as in the manual:
//
//	jobs        ADDJOB, GETJOB, ACKJOB, NACK, SHOW, JSCAN, KICK, WORKERS
//	queues      QLEN, QPEEK, QSTAT, QSCAN, QPURGE, PAUSE, QSET
//	lists       LPUSH, BRPOP, LMOVE, DEL, EXPIRE, SCAN
//	sortedsets  ZADD, ZRANGE, ZPOPMIN
//	schedules   SCHEDULE, RUNSCHEDULE
//	transfer    EXPORT, IMPORT
//	channels    PUBLISH, SUBSCRIBE
//	connection  AUTH, HELLO, PING, SELECT
//	admin       ACL, BACKUP, CLIENT, CLUSTER, CONFIG, SHUTDOWN
//	info        INFO
//	sentinel    SENTINEL, ROLE
//
// The packages newjob, scan, fanout and reply have what several groups share. MULTI, EXEC and WATCH are in package session.
package command
