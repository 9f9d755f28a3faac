package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/config/rules"

	sizes "github.com/disqo/disqo/server/internal/size"
)

// outputClass is a class of clients with its own limit for replies that the client has not read.
type outputClass struct {
	name  string
	field func(*Config) *OutputLimit
	reset func() OutputLimit
}

var outputClasses = []outputClass{
	{"normal", func(c *Config) *OutputLimit { return &c.ClientOutputBufferLimit.OutputLimit }, defaultOutputLimit},
	{"pubsub", func(c *Config) *OutputLimit { return &c.ClientOutputBufferLimit.PubSub }, defaultPubSubLimit},
}

// outputLimits is client-output-buffer-limit <class> <hard> <soft> <seconds>, as in Redis. The directive is repeatable:
// each class has its own line. One line can also have several groups of four values. The last group of a class counts.
func outputLimits() codec {
	write := func(c *Config, class *outputClass, write func(int64) string) []string {
		l := class.field(c)
		return []string{class.name, write(l.Hard), write(l.Soft), strconv.Itoa(l.SoftSeconds)}
	}
	return codec{
		values: "normal|pubsub <hard bytes> <soft bytes> <seconds>",
		reset: func(c *Config) {
			for _, class := range outputClasses {
				*class.field(c) = class.reset()
			}
		},
		parse: func(c *Config, args []string) error {
			list := splitWords(args)
			if len(list) == 0 || len(list)%4 != 0 {
				return errors.New("takes <class> <hard bytes> <soft bytes> <seconds>")
			}
			changed := *c
			for group := range slices.Chunk(list, 4) {
				if err := readOutputLimit(&changed, group); err != nil {
					return err
				}
			}
			*c = changed
			return nil
		},
		entries: func(c *Config) (list []entry) {
			for i := range outputClasses {
				list = append(list, entry{key: outputClasses[i].name, args: write(c, &outputClasses[i], sizes.Format)})
			}
			return list
		},
		show: func(c *Config) string {
			var words []string
			for i := range outputClasses {
				words = append(words, write(c, &outputClasses[i], func(n int64) string { return strconv.FormatInt(n, 10) })...)
			}
			return strings.Join(words, " ")
		},
		key: func(args []string) string {
			if list := splitWords(args); len(list) > 0 {
				return strings.ToLower(list[0])
			}
			return ""
		},
	}
}

// readOutputLimit reads the four values of one class.
func readOutputLimit(c *Config, words []string) error {
	i := slices.IndexFunc(outputClasses, func(class outputClass) bool { return strings.EqualFold(words[0], class.name) })
	if i < 0 {
		return errors.New("the client classes are 'normal' and 'pubsub'; Disqo has no replica clients")
	}
	hard, errHard := sizes.Parse(words[1])
	soft, errSoft := sizes.Parse(words[2])
	seconds, errSeconds := readNumber(words[3], 0, unboundedNumber)
	*outputClasses[i].field(c) = OutputLimit{Hard: hard, Soft: soft, SoftSeconds: seconds}
	return cmp.Or(errHard, errSoft, errSeconds)
}

// renames is "rename-command NAME NEW". The directive is repeatable; the last line for a command counts. An empty NEW
// disables the command. The server checks later whether the commands exist.
func renames(field func(*Config) *[]Rename) codec {
	return codec{
		values: `<command> <new name>, "" disables it`,
		reset:  func(c *Config) { *field(c) = nil },
		parse: func(c *Config, args []string) error {
			badNewName := len(args) == 2 && args[1] != "" && !isCommandName(args[1])
			if len(args) != 2 || !isCommandName(args[0]) || badNewName {
				return fmt.Errorf("takes a command and its new name, each of at most %d printable characters", commandBytesMax)
			}
			list, err := withRename(*field(c), Rename{From: args[0], To: args[1]})
			if err == nil {
				*field(c) = list
			}
			return err
		},
		entries: func(c *Config) []entry {
			var list []entry
			for _, r := range *field(c) {
				list = append(list, entry{key: strings.ToLower(r.From), args: []string{r.From, r.To}})
			}
			return list
		},
		show: func(*Config) string { return "" }, // new names may be secret, so CONFIG GET does not show them
		key: func(args []string) string {
			if len(args) == 0 {
				return ""
			}
			return strings.ToLower(args[0])
		},
	}
}

// withRename returns a copy of the sorted list with r added. It replaces an older entry for the same command.
func withRename(old []Rename, r Rename) ([]Rename, error) {
	i, found := slices.BinarySearchFunc(old, r.From, func(have Rename, from string) int {
		return strings.Compare(strings.ToLower(have.From), strings.ToLower(from))
	})
	if !found && len(old) == renamesMax {
		return nil, fmt.Errorf("more than %d commands are renamed", renamesMax)
	}
	list := slices.Clone(old)
	if found {
		list[i] = r
		return list, nil
	}
	return slices.Insert(list, i, r), nil
}

// users is "user NAME rule ...". The directive is repeatable. The last line for a user replaces all earlier ones.
func users(field func(*Config) *acl.Users) codec {
	return codec{
		values: "<name> on|off >password ~queues +@category ...",
		reset:  func(c *Config) { *field(c) = acl.Users{} },
		parse: func(c *Config, args []string) error {
			if len(args) == 0 {
				return errors.New("takes a name and rules")
			}
			u, err := acl.NewUser(args[0])
			if err == nil {
				u, err = u.With(args[1:]...)
				err = withoutPassword(err, args[1:])
			}
			if err != nil {
				return err
			}
			list, err := field(c).With(u)
			if err == nil {
				*field(c) = list
			}
			return err
		},
		entries: func(c *Config) []entry {
			var list []entry
			for _, u := range field(c).All() {
				list = append(list, entry{key: u.Name, args: append([]string{u.Name}, u.SavedRules()...)})
			}
			return list
		},
		show: func(*Config) string { return "" },
		key:  firstWord,
	}
}

// queueSettings is "queue PATTERN setting ...", with the words of QSET. The directive is repeatable. The last line for a pattern
// replaces all earlier ones.
func queueSettings(field func(*Config) *[]rules.Setting) codec {
	return codec{
		values: "<pattern> <setting of QSET> ...",
		reset:  func(c *Config) { *field(c) = nil },
		parse: func(c *Config, args []string) error {
			if len(args) == 0 {
				return errors.New("takes a pattern and settings")
			}
			options, err := rules.Parse(args[1:])
			if err = cmp.Or(rules.CheckPattern(args[0]), err); err != nil {
				return err
			}
			list := slices.DeleteFunc(slices.Clone(*field(c)), func(s rules.Setting) bool { return s.Pattern == args[0] })
			if len(list) == rules.MaxGlobs {
				return fmt.Errorf("may be given for %d patterns at most; one glob can stand for many queues", rules.MaxGlobs)
			}
			*field(c) = append(list, rules.Setting{Pattern: args[0], Options: options})
			return nil
		},
		entries: func(c *Config) (list []entry) {
			for _, s := range *field(c) {
				list = append(list, entry{key: s.Pattern, args: append([]string{s.Pattern}, s.Words()...)})
			}
			return list
		},
		show: func(*Config) string { return "" },
		key:  firstWord,
	}
}

func firstWord(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// isCommandName reports whether s can be the name of a command: printable ASCII without blanks.
func isCommandName(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return s != "" && len(s) <= commandBytesMax
}
