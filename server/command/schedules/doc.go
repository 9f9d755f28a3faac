// Package schedules has the commands that declare, list, run and delete schedules. Package schedule runs them on time.
//
// Read [Schedule] first.
package schedules
