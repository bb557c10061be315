package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

type rentCheck struct {
	Type   string        `placeholder:"TYPE" help:"Machine type to rent. Default: the cheapest in stock."`
	For    time.Duration `default:"40m" placeholder:"DURATION" help:"How long to wait for the test job to finish before deleting the machine. Default: 40m."`
	DryRun bool          `help:"Print the API calls that would rent and delete the machine, without sending them."`
}

const (
	checkPoll = time.Second
	// cleanUpLimit allows for a machine that cannot be deleted until Verda has finished provisioning it.
	cleanUpLimit = 30 * time.Minute
	// accountPoll keeps the check well within Verda's rate limit.
	accountPoll = 5 * time.Second
)

// checkResult is the JSON output of a check that passed.
type checkResult struct {
	Machine string      `json:"machine"`
	Type    string      `json:"type"`
	Millis  int64       `json:"millis"`
	Cost    status.Sums `json:"cost"` // estimated, without volumes
}

// Run deletes the machine whatever happens to the job. If this process is killed, the leader deletes
// the machine once it is idle after the deadline.
func (c *rentCheck) Run(ctx context.Context, a Agent, t Talk, v status.View) error {
	until, err := keepUntil(v, c.For)
	if err != nil {
		return err
	}
	p, err := order(ctx, a, status.Order{Verb: verbRefresh})
	if err != nil {
		return err
	}
	offer, err := chooseOffer(p.Renting.Offers, c.Type)
	if err != nil {
		return err
	}
	rent := status.Order{Verb: "renting/rent", Name: offer.Type, Until: until}
	if c.DryRun {
		return dryRun(ctx, a, t, rent)
	}
	if !p.Renting.On {
		return errors.New("renting is off; turn it on first with 'rent on'. A small budget is enough for the check")
	}
	show := amounts(p.Costs.Display)
	run := &checkRun{agent: a, talk: t, until: until}
	run.say(fmt.Sprintf("Renting %s at %s per hour. Press Ctrl-C to cancel and delete the machine.", offer.Type, show.price(offer.Price)))

	// From here on, a signal ends only the wait for the job. The order itself is never cancelled,
	// because its answer names the machine.
	interrupted, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // Ctrl-C also ends a program that the output is piped to
	began := time.Now()
	jobErr := run.rent(ctx, rent)
	if run.name == "" {
		return jobErr
	}
	if jobErr == nil {
		waiting, cancel := context.WithTimeout(interrupted, c.For)
		jobErr = run.runJob(waiting)
		cancel()
	}
	if jobErr != nil {
		run.say("The check failed: " + jobErr.Error())
	}
	stop() // a second Ctrl-C exits, and the leader finishes deleting
	if err := run.cleanUp(ctx); err != nil {
		return fmt.Errorf("could not confirm that %s was deleted: %w. You may still be charged for it; check 'rent ls' and the Verda console", run.name, err)
	}
	if jobErr != nil {
		return fmt.Errorf("the check failed (%s and its resources have been deleted): %w", run.name, jobErr)
	}
	result := checkResult{Machine: run.name, Type: offer.Type, Millis: time.Since(began).Milliseconds()}
	result.Cost = status.Sums{offer.Price.Currency: offer.Price.Of(time.Since(began))}
	return a.Told(result, "The check passed in %s and cost about %s. %s ran a job, and its instance, OS volume and startup script have been deleted.",
		span(result.Millis), show.sums(result.Cost), run.name)
}

// chooseOffer returns the named type, or else the cheapest that is in stock on demand.
func chooseOffer(offers []status.Offer, name string) (status.Offer, error) {
	offers = slices.DeleteFunc(slices.Clone(offers), func(o status.Offer) bool {
		return len(o.Stock) == 0 || o.Price.Hour == 0 || name != "" && !strings.EqualFold(o.Type, name)
	})
	if len(offers) == 0 {
		return status.Offer{}, fmt.Errorf("no %s machine is in stock; see 'rent types'", cmp.Or(name, "GPU"))
	}
	return slices.MinFunc(offers, func(a, b status.Offer) int { return cmp.Compare(a.Price.Hour, b.Price.Hour) }), nil
}

// checkRun follows the check's one machine.
type checkRun struct {
	agent Agent
	talk  Talk
	until int64  // identifies the machine's row until its name is known
	name  string // "" if no machine was requested
	said  string
}

func (r *checkRun) say(line string) {
	if line != r.said {
		printf(r.talk, "%s\n", line)
	}
	r.said = line
}

// rent gives the order once. Even if it fails, a machine may have been requested, and name is then set.
func (r *checkRun) rent(ctx context.Context, o status.Order) error {
	p, rentErr := order(ctx, r.agent, o)
	if rentErr != nil {
		var err error
		if p, err = order(ctx, r.agent, status.Order{}); err != nil {
			return fmt.Errorf("%w. A machine may have been rented; check 'rent ls'", rentErr)
		}
	}
	m, found := findRental(p, func(m operations.Rented) bool { return m.KeepUntil == r.until })
	if !found {
		return cmp.Or(rentErr, errors.New("the rented machine is not listed; check 'rent ls'"))
	}
	r.name = m.Name
	return rentErr
}

func (r *checkRun) rental(p status.Plan) status.RentedMachine {
	m, _ := findRental(p, func(m operations.Rented) bool { return m.Name == r.name })
	return m
}

// pause waits for d, and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// testJobTries is how many refusals in a row fail the check. Fewer may only be a change of leader.
const testJobTries = 10

func (r *checkRun) runJob(ctx context.Context) error {
	for refusals := 0; pause(ctx, checkPoll); {
		p, err := order(ctx, r.agent, status.Order{})
		if err != nil {
			continue // the deadline ends a long outage
		}
		m := r.rental(p)
		if !m.Stage.Active() {
			return fmt.Errorf("the machine was released before it ran a job (%s)", m.Words)
		}
		if m.Node == "" {
			r.say(m.Name + ": " + m.Words)
			continue
		}
		p, err = order(ctx, r.agent, status.Order{Verb: status.VerbTestJob, Name: m.Node})
		if err != nil {
			refusals++
			if refusals == testJobTries {
				return err
			}
			continue
		}
		refusals = 0
		if p.Words == status.TestJobFinished {
			r.say(m.Name + ": " + p.Words)
			return nil
		}
		r.say(m.Name + ": " + setupProgress(p, m.Node))
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no job finished in time (last step: %s)", r.said)
	}
	return errors.New("interrupted")
}

// setupProgress describes what a machine is installing, with the reason if that keeps failing.
func setupProgress(p status.Plan, node string) string {
	for _, m := range p.Machines {
		if m.Node == node && m.Phase != operations.Ready && m.Phase != operations.Models && m.Phase != operations.FirstJob {
			return strings.Join(append([]string{m.Words}, m.Lines...), "\n  ")
		}
	}
	return p.Words
}

// cleanUp releases the machine, waits for the leader to delete it, and then reads the account again.
func (r *checkRun) cleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanUpLimit)
	defer cancel()
	for {
		wait, err := r.cleanUpStep(ctx)
		if err == nil || !pause(ctx, wait) {
			return err
		}
	}
}

// cleanUpStep returns nil once nothing is left, and otherwise why not and when to look again.
func (r *checkRun) cleanUpStep(ctx context.Context) (time.Duration, error) {
	p, err := order(ctx, r.agent, status.Order{})
	if err == nil && r.rental(p).Stage.Active() {
		p, err = order(ctx, r.agent, status.Order{Verb: "renting/release", Name: r.name})
	}
	if err != nil {
		return checkPoll, err
	}
	m := r.rental(p)
	r.say(r.name + ": " + m.Words)
	if m.Stage != operations.StageDeleted {
		return checkPoll, fmt.Errorf("its state is still %q", m.Words)
	}
	if p, err = order(ctx, r.agent, status.Order{Verb: verbRefresh}); err != nil {
		return accountPoll, err
	}
	var left []string
	for _, item := range p.Renting.Account {
		if item.Machine == r.name || strings.HasPrefix(item.Name, r.name) {
			left = append(left, item.Kind+" "+item.Name)
		}
	}
	if len(left) > 0 {
		r.say("Still listed at Verda: " + strings.Join(left, ", "))
		return accountPoll, fmt.Errorf("the account still lists %s", strings.Join(left, ", "))
	}
	return 0, nil
}
