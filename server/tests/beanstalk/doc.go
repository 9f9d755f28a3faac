// Package beanstalk tests beanstalk-port from the outside. With the build tag integration, it also compares random requests with a real
// beanstalkd, and runs client libraries. To try other requests:
//
//	go test -tags integration ./server/tests/beanstalk -run TestSameAsBeanstalkd -beanstalk.seed 7
package beanstalk
