package main

import (
	"bufio"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/disqo/disqo/aof"
)

// repair prints what a repair loses. It repairs the AOF only if the user said --yes.
func repair(o *options, out *bufio.Writer) (code int, err error) {
	do := aof.Assess
	if o.yes {
		do = aof.Repair
	}
	s, err := do(aof.Options{Dir: o.dir})
	if err != nil {
		if newer := asNewer(err); newer != nil {
			fmt.Fprintf(out, "%s: %v\n", stateNewer, newer)
			return exitNewer, nil
		}
		return exitError, err
	}
	if s.Why == "" {
		fmt.Fprintf(out, "The AOF is whole: there is nothing to repair, and nothing was changed.\n")
		return exitWhole, nil
	}
	fmt.Fprintln(out, s.Why)
	printDamage(out, s)
	if o.yes {
		fmt.Fprintf(out, "Repaired. The %d old segments are in %s.\nStart the broker; remove them when you miss nothing.\n",
			len(s.Files), filepath.Join(o.dir, s.Aside))
		return exitWhole, nil
	}
	fmt.Fprintf(out, "Nothing was changed.\n%s\n", repairAdvice(s, o.dir))
	if s.Torn {
		return exitTorn, nil
	}
	return exitCorrupt, nil
}

// asNewer returns the error if it says that a newer version wrote the AOF. Otherwise it returns nil.
func asNewer(err error) *aof.VersionError {
	newer, _ := errors.AsType[*aof.VersionError](err)
	return newer
}
