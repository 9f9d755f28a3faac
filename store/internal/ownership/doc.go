// Package ownership decides which node owns a job.
package ownership
