// Package compose tests both Compose files with Docker, and runs the commands of the manual that need Docker:
//
//	go test -tags integration ./server/tests/compose -v -compose.faults
//
// fresh_test.go tests docker-compose.yml, and needs its ports to be free. compose_test.go tests docker/docker-compose.yml;
// with -compose.faults it also kills, disconnects, adds, removes and restarts nodes under load, which takes a minute more.
// sizes_test.go runs that file with one, two, three and five nodes. upgrade_test.go goes on with a setup of the last release.
//
// The tests build the image with Dockerfile.prebuilt, so they need no registry. They use the published ports, as users
// do. At the end they remove all containers, networks, volumes and images that they created.
package compose
