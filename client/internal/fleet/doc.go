// Package fleet tests workers in all languages while nodes and workers fail.
// The tests have the build tag integration.
package fleet
