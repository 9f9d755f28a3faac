package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/disqo/disqo/client/internal/link"
)

// schedulesPage is how many schedules one reply lists. The largest ones then stay below the broker's limit for a reply.
const schedulesPage = 500

// Apply sends what [App.Queue] and [Task.Periodic] have declared. Then it removes the other schedules that an app with this Name has
// declared, and returns their names in order. Call it once at each deploy. Do not call it when a worker starts, because an old worker that
// restarts would undo the deploy.
//
// If a step fails, the later ones do not run, and you can apply again. docs/reference/tasks.md has the steps and the rights.
func (a *App) Apply(ctx context.Context) (removed []string, err error) {
	if a.Name == "" {
		return nil, errors.New("disqo: Apply finds its schedules by the name of the app: set the field Name")
	}
	existing, err := a.checkDeclarations(ctx)
	if err != nil {
		return nil, fmt.Errorf("disqo: nothing was applied: %w", err)
	}
	if err := a.applySettings(ctx); err != nil {
		return nil, err
	}
	for _, s := range a.declared.schedules {
		if err := a.schedule(ctx, s.name, s.when, s.call, a.Name); err != nil {
			return nil, fmt.Errorf("disqo: cannot apply the schedule %q: %w", s.name, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(existing)) {
		if existing[name].declaredBy != a.Name || a.declared.hasSchedule(name) {
			continue
		}
		if err := a.Client.Unschedule(ctx, name); err != nil {
			return removed, fmt.Errorf("disqo: cannot remove the schedule %q: %w", name, err)
		}
		removed = append(removed, name)
	}
	return removed, nil
}

// checkDeclarations returns the cluster's schedules by name, or an error if the declarations must not be applied.
func (a *App) checkDeclarations(ctx context.Context) (map[string]origin, error) {
	if a.declared.err != nil {
		return nil, a.declared.err
	}
	existing, err := a.listSchedules(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the schedules: %w", err)
	}
	const advice = "choose another name, or delete it with UNSCHEDULE"
	for _, s := range a.declared.schedules {
		switch old, exists := existing[s.name]; {
		case !exists || old.declaredBy == a.Name:
		case old.declaredBy != "":
			return nil, fmt.Errorf("the schedule %q belongs to the application %q: %s", s.name, old.declaredBy, advice)
		case old.task != s.call.message.Task: // otherwise Task.Schedule has made it, and the app takes it over
			return nil, fmt.Errorf("the schedule %q exists, and adds another job: %s", s.name, advice)
		}
	}
	return existing, nil
}

func (a *App) applySettings(ctx context.Context) error {
	defer link.ForgetSettings(a.Client) // a schedule keeps its TTL, so that must not come from the old settings
	for _, q := range a.declared.queues {
		command := []any{"QUNSET", q.pattern}
		if len(q.words) > 0 {
			command = append([]any{"QSET", q.pattern}, q.words...)
		}
		if _, err := a.Client.Do(ctx, command...); err != nil {
			return fmt.Errorf("disqo: cannot apply the settings of %q: %w", q.pattern, err)
		}
	}
	return nil
}

// origin is what the body of a schedule says about it. Both fields are "" if its job is no task.
type origin struct{ task, declaredBy string }

func (a *App) listSchedules(ctx context.Context) (map[string]origin, error) {
	found := map[string]origin{}
	for command := []any{"SCHEDULES", "COUNT", schedulesPage}; ; {
		reply, err := a.Client.Do(ctx, command...)
		if err != nil {
			return nil, err
		}
		page, _ := reply.([]any)
		var name string
		for _, row := range page {
			name, _ = field(row, "name").(string)
			found[name] = originOf(row)
		}
		if len(page) < schedulesPage {
			return found, nil
		}
		command = []any{"SCHEDULES", "AFTER", name, "COUNT", schedulesPage}
	}
}

// originOf reads a row of SCHEDULES.
func originOf(row any) (o origin) {
	var fields map[string]any // a struct would also match names in another case
	if job, _ := field(row, "job").([]any); len(job) >= 2 {
		body, _ := job[1].(string)
		_ = json.Unmarshal([]byte(body), &fields) // any other body has no fields
	}
	o.task, _ = fields["task"].(string)
	o.declaredBy, _ = fields["declared_by"].(string)
	return o
}
