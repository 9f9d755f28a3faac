//go:build integration

package session

// These functions are for the tests. The tests need package command, which imports this package, so they are in package
// session_test.

const ErrExecFull = errExecFull

// SetHalted pretends that Settle found that no command can be executed.
func (s *Session) SetHalted() { s.halted = true }

// Admit finds a command and decides whether the client may run it. Run executes it.
func (s *Session) Admit(args [][]byte) (*Command, string) {
	cmd, _, fault := s.admit(args)
	return cmd, fault
}

// Run executes an admitted command.
func (s *Session) Run(cmd *Command, args [][]byte) { s.run(cmd, args) }
