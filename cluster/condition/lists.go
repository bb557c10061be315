package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/status"
)

// Merge returns one row for each cause, the worst first. It drops repeats, and problems that another
// in the list explains. A failure is never dropped in favour of a warning.
func Merge(all []status.Problem) []status.Problem {
	var out []status.Problem
	for _, p := range all {
		if indexOfSame(p, out) < 0 && indexOfCause(p, all) < 0 {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b status.Problem) int { return severity(b) - severity(a) })
	return out
}

func severity(p status.Problem) int {
	return slices.Index([]status.Level{status.Warn, status.Fail}, p.Level)
}

// indexOfCause returns the position of a problem that explains p, or -1.
func indexOfCause(p status.Problem, all []status.Problem) int {
	for _, kind := range Lookup(p.Code).CausedBy {
		for i, cause := range all {
			if kind.Is(cause) && severity(cause) >= severity(p) && overlap(cause.Subject, p.Subject) {
				return i
			}
		}
	}
	return -1
}

// Row returns the row that represents p in a list: its root cause, an equivalent problem, or else p.
func Row(p status.Problem, all []status.Problem) status.Problem {
	if i := indexOfCause(p, all); i >= 0 {
		return Row(all[i], all) // A cycle of causes would not compile.
	}
	if i := indexOfSame(p, all); i >= 0 {
		return all[i]
	}
	return p
}

func indexOfSame(p status.Problem, all []status.Problem) int {
	return slices.IndexFunc(all, func(q status.Problem) bool { return p.Code != "" && p.Code == q.Code && p.Subject == q.Subject })
}

// overlap reports whether two subjects agree in every field that both have.
func overlap(a, b status.Subject) bool {
	return agree(a.Node, b.Node) && agree(a.Worker, b.Worker) && agree(a.User, b.User) &&
		agree(a.Template, b.Template) && agree(a.Model, b.Model) && agree(a.Name, b.Name)
}

func agree[T ~string](a, b T) bool { return a == "" || b == "" || a == b }

// Checklist returns the steps with the given keys. A step is done unless a problem keeps it open.
// Pass the problems before they are merged.
func Checklist(keys []string, all []status.Problem) []status.ChecklistStep {
	steps := make([]status.ChecklistStep, len(keys))
	for i, key := range keys {
		steps[i] = status.ChecklistStep{Key: key, Done: true}
		var reasons []status.Problem
		for _, p := range all {
			isStep := func(step string) bool { return strings.ReplaceAll(step, "{name}", p.Subject.Name) == key }
			if slices.ContainsFunc(Lookup(p.Code).Steps, isStep) {
				reasons = append(reasons, p)
			}
		}
		if len(reasons) > 0 {
			steps[i].Done, steps[i].Reason = false, &Merge(reasons)[0]
		}
	}
	return steps
}

// Finding returns an instance of the kind as a line of the named check.
func (k *Kind) Finding(check string, a Args) status.Finding {
	f := Finding(k.New(a))
	f.Check, f.Node = check, a.Node
	return f
}

// Finding returns a problem as a line of the readiness check.
func Finding(p status.Problem) status.Finding {
	k := Lookup(p.Code)
	f := status.Finding{Check: cmp.Or(k.Check, "dashboard"), Level: p.Level, Short: p.Short, What: p.What, Cure: p.Cure, Unchecked: k.Unchecked, Condition: p.Condition}
	if k.Check != "" {
		f.Node = p.Subject.Node
	}
	return f
}
