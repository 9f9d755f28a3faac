// Package compose tests the cluster of docker-compose.yml with Docker. With -compose.faults it also kills, disconnects,
// adds, removes and restarts nodes under load, which takes a minute more:
//
//	go test -tags integration ./server/tests/compose -run TestCompose -v -compose.faults
//
// The test builds the image with Dockerfile.prebuilt, so it needs no registry. It uses the published ports, as users
// do. At the end it removes all containers, networks, volumes and images that it created.
package compose
