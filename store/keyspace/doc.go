// Package keyspace maps the databases of SELECT to the names of queues.
//
// A database is a name space for queues. The queue "mail" of database 3 has the full name "db3:mail", by which all
// commands in database 0, HTTP, the dashboard and the permissions of users know it. So a queue has one name, and database 0
// reaches all queues.
package keyspace
