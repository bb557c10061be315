package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

// Rent is the group of commands that rent GPU machines at Verda.
type Rent struct {
	Ls               rentList          `cmd:"" default:"1" help:"Show the rental settings, needed and rented machines, and other resources in the Verda account."`
	Types            rentTypes         `cmd:"" help:"List Verda's GPU types with their hourly price and stock."`
	On               rentOn            `cmd:"" help:"Turn on automatic renting and deletion of machines, or change the rental settings. Omitted settings are unchanged."`
	Off              rentOff           `cmd:"" help:"Stop renting. Rented machines finish their jobs and are then deleted. Adopted machines are kept until the time you chose."`
	Machine          rentMachine       `cmd:"" help:"Rent one machine now."`
	Release          rentRelease       `cmd:"" help:"Let a rented machine finish its jobs, then delete it and its OS volume."`
	Replace          rentReplace       `cmd:"" help:"Replace a rented machine that isn't responding."`
	Adopt            rentAdopt         `cmd:"" help:"Let the workshop manage an instance that you rented yourself. The instance and its OS volume are permanently deleted when no longer needed."`
	IgnoreBalance    rentIgnoreBalance `cmd:"" help:"Keep renting during the current or next class, and a scheduled night, although the Verda balance is low. At zero, Verda deletes every volume and instance in the project."`
	RemoveDeployment rentRemove        `cmd:"" help:"Permanently delete the workshop's own container deployment, with the models and software on its disk, its secret and its key. A shared volume is kept."`
	Check            rentCheck         `cmd:"" help:"Rent one machine of the type that the class will use, check its GPU, run a test job, then delete the machine and confirm that no resources remain. This incurs charges."`
}

type (
	rentList          struct{}
	rentTypes         struct{}
	rentOff           struct{}
	rentIgnoreBalance struct{}
	rentRemove        struct {
		Yes bool `short:"y" help:"Skip the confirmation prompt. Required in scripts."`
	}
	rentOn struct {
		Budget     string         `placeholder:"AMOUNT" help:"Budget, e.g. \"200 EUR\". Required unless one is already set."`
		Rate       string         `placeholder:"NUMBER" help:"Exchange rate for a budget in another currency than Verda's, e.g. 1.65 if 1 EUR costs you 1.65 AUD."`
		Max        *int64         `placeholder:"N" help:"Maximum number of machines to rent at once. Required the first time you turn on renting."`
		MaxPrice   *string        `placeholder:"AMOUNT" help:"Highest hourly price of one machine, e.g. \"2.50 EUR\". Any GPU that fits is then rented within it and, for a class, in any location. Use --max-price=none to rent only --types."`
		TargetWait *time.Duration `placeholder:"DURATION" help:"Rent more machines than the timetable asks for, up to --max, while jobs would wait longer than this, e.g. 3m. Default: off. Use --target-wait=0 to turn this off."`
		Types      []string       `placeholder:"TYPE" help:"Machine types from 'rent types', in order of preference. If one is sold out, the next is used. Optional with --max-price. Use --types= to clear them."`
		Spot       *bool          `help:"Rent spot machines, which cost less but can be reclaimed without notice. Use --spot=false to turn this off."`
		Volume     *string        `placeholder:"NAME" help:"Shared volume to mount on each machine. Machines are rented in its location, unless --max-price allows another."`
		Disk       *int64         `type:"gigabytes" placeholder:"GB" help:"Size of each machine's OS volume. Default: 100, or more if the models need it and there is no shared volume. Use --disk=0 to restore the default."`
		Image      *string        `placeholder:"NAME" help:"Verda image to rent, e.g. 24.04.cuda13.0. Default: an Ubuntu image with CUDA, chosen for each type. Use --image= to restore the default."`
		Deployment string         `placeholder:"NAME" help:"Scale this serverless container deployment instead of renting instances. The budget doesn't count other deployments."`
		Set        []string       `placeholder:"NAME=VALUE" sep:"none" help:"Agent setting for rented machines, e.g. workers-per-gpu=2. Can be repeated. Use --set= to clear these settings."`

		Containers     *bool   `help:"Rent serverless containers in a deployment that the workshop creates. Use --containers=false to rent machines."`
		ContainerImage *string `placeholder:"IMAGE" help:"Public Debian image for --containers, with a version tag or digest. Use --container-image= to restore the default."`
	}
	rentMachine struct {
		Type   string        `arg:"" optional:"" help:"Machine type from 'rent types'. Default: the best type in stock that your settings allow."`
		Spot   bool          `help:"Rent a spot machine."`
		For    time.Duration `default:"1h" placeholder:"DURATION" help:"How long to keep the machine, even if it is idle. Default: 1h."`
		DryRun bool          `help:"Print the API calls that would rent and delete the machine, without sending them."`
	}
	rentRelease struct {
		Name string `arg:"" name:"machine" help:"Machine name from 'rent ls'."`
	}
	rentReplace struct {
		Name        string `arg:"" name:"machine" help:"Machine name from 'rent ls'."`
		DeleteFirst bool   `help:"If there is no room for another machine, permanently delete this one and its OS volume first."`
	}
	rentAdopt struct {
		Name string        `arg:"" name:"hostname" help:"The instance's hostname at Verda, from 'rent ls'."`
		For  time.Duration `default:"1h" placeholder:"DURATION" help:"How long to keep the machine, even if it is idle. Default: 1h."`
	}
)

const verbRefresh = "renting/refresh"

// keepUntil uses the agent's clock, which may differ from this computer's.
func keepUntil(v status.View, d time.Duration) (int64, error) {
	if d <= 0 {
		return 0, errors.New("--for takes a duration such as 2h")
	}
	return v.Now + d.Milliseconds(), nil
}

// Run changes only the settings that were given.
func (c *rentOn) Run(ctx context.Context, a Agent) error {
	p, err := order(ctx, a, status.Order{})
	if err != nil {
		return err
	}
	s := p.Renting.RentingSettings
	s.On = true
	override(&s.MaxMachines, c.Max)
	override(&s.Spot, c.Spot)
	override(&s.DiskGB, c.Disk)
	override(&s.Image, c.Image)
	override(&s.ContainerImage, c.ContainerImage)
	if c.Containers != nil {
		if *c.Containers && c.Deployment != "" {
			return errors.New("--containers creates its own deployment, so it can't be used with --deployment")
		}
		s.Containers, s.Deployment = *c.Containers, ""
	}
	if c.TargetWait != nil {
		s.TargetWait = int64(math.Ceil(c.TargetWait.Seconds()))
	}
	if c.Volume != nil {
		s.Volume, s.Location = *c.Volume, ""
	}
	if c.Types != nil || c.Deployment != "" { // each replaces the other
		s.Types, s.Deployment = c.Types, c.Deployment
	}
	s.Types = slices.DeleteFunc(s.Types, func(name string) bool { return name == "" })
	if c.MaxPrice != nil {
		if s.MaxPrice, err = parseMaxPrice(*c.MaxPrice, p.Costs); err != nil {
			return err
		}
		if s.MaxPrice.Hour > 0 && c.Deployment != "" {
			return errors.New("--max-price applies to machines, so it can't be used with --deployment")
		}
		if s.MaxPrice.Hour > 0 {
			s.Deployment = ""
		}
	}
	if c.Set != nil {
		s.Flags = slices.DeleteFunc(c.Set, func(flag string) bool { return flag == "" })
	}
	if p, err = order(ctx, a, status.Order{Verb: "renting/on", Renting: &s, Amount: c.Budget, Rate: c.Rate}); err != nil {
		return err
	}
	if strings.TrimSpace(s.Image) != "" && s.Deployment == "" && p.Renting.Image == "" { // the leader is older
		return fmt.Errorf("renting is on, but the image wasn't saved. %s", cure.UpgradeForImage.Say())
	}
	if s.MaxPrice.Hour > 0 && s.Deployment == "" && p.Renting.MaxPrice.Hour == 0 {
		return fmt.Errorf("renting is on, but the highest price wasn't saved. %s", cure.UpgradeForMaxPrice.Say())
	}
	if s.Containers && s.Deployment == "" && !p.Renting.Containers {
		return errors.New("renting is on, but for machines, because containers need every server to be upgraded")
	}
	if s.TargetWait != 0 && p.Renting.TargetWait == 0 {
		return fmt.Errorf("renting is on, but the target wait wasn't saved. %s", cure.UpgradeForTargetWait.Say())
	}
	return a.Told(p, "%s\nRenting has only been tested with a simulated Verda service, and can't delete machines while your server is down. Check the Verda console after class.", p.Words)
}

// Run removes the deployment.
func (c *rentRemove) Run(ctx context.Context, a Agent, prompt people.Agent) error {
	if !c.Yes {
		if err := prompt.Sure("Permanently delete the deployment, with the models and software on its disk? A shared volume is kept."); err != nil {
			return err
		}
	}
	return tell(ctx, a, status.Order{Verb: "renting/remove-deployment"})
}

// parseMaxPrice reads a price, whose currency defaults to the one that the workshop is billed in.
func parseMaxPrice(text string, costs status.Costs) (jobs.Price, error) {
	if text == "" || strings.EqualFold(text, "none") {
		return jobs.Price{}, nil
	}
	price, err := typed.Price(text, typed.Currencies{Default: cmp.Or(cmp.Or(costs.Currencies...), "EUR")})
	if err == nil && price.Micros == 0 {
		err = errors.New("--max-price must be above 0. To remove the price, use --max-price=none")
	}
	return jobs.Price{Hour: price.Micros, Currency: price.Currency}, err
}

func override[T any](setting, given *T) {
	if given != nil {
		*setting = *given
	}
}

// Run turns renting off.
func (*rentOff) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "renting/off"})
}

// Run rents it.
func (c *rentMachine) Run(ctx context.Context, a Agent, t Talk, v status.View) error {
	until, err := keepUntil(v, c.For)
	if err != nil {
		return err
	}
	o := status.Order{Verb: "renting/rent", Name: c.Type, Spot: c.Spot, Until: until}
	if c.DryRun {
		return dryRun(ctx, a, t, o)
	}
	return tell(ctx, a, o)
}

func dryRun(ctx context.Context, a Agent, t Talk, o status.Order) error {
	o.DryRun = true
	p, err := order(ctx, a, o)
	if err != nil {
		return err
	}
	printf(t, "Dry run: nothing was rented. Renting and deleting one machine would make these calls:\n")
	return a.Told(map[string]any{"calls": strings.Split(p.Words, "\n")}, "%s", p.Words)
}

// Run releases it.
func (c *rentRelease) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "renting/release", Name: c.Name})
}

// Run replaces the machine.
func (c *rentReplace) Run(ctx context.Context, a Agent) error {
	err := tell(ctx, a, status.Order{Verb: "renting/replace", Name: c.Name, Confirm: c.DeleteFirst})
	if cluster.CodeOf(err) == cluster.Quota {
		return cluster.Errorf(cluster.Quota, "%s To continue, add --delete-first.", life.Sentence(err))
	}
	return err
}

// Run overrides the balance for one class.
func (rentIgnoreBalance) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "renting/ignore-balance"})
}

// Run adopts it.
func (c *rentAdopt) Run(ctx context.Context, a Agent, v status.View) error {
	until, err := keepUntil(v, c.For)
	if err != nil {
		return err
	}
	return tell(ctx, a, status.Order{Verb: "renting/adopt", Name: c.Name, Until: until})
}

// Run reads them from Verda.
func (*rentTypes) Run(ctx context.Context, a Agent) error {
	p, err := order(ctx, a, status.Order{Verb: verbRefresh})
	if err != nil {
		return err
	}
	show := amounts(p.Costs.Display)
	stock := func(home, elsewhere []string) string {
		if len(home) == 0 && len(elsewhere) > 0 {
			return "only " + strings.Join(elsewhere, ", ")
		}
		return cmp.Or(strings.Join(slices.Concat(home, elsewhere), ", "), "sold out")
	}
	return a.Show(map[string]any{"offers": p.Renting.Offers}, func(w io.Writer) {
		printf(w, "TYPE\tGPU\tMEMORY\tPER HOUR\tIN STOCK\tSPOT PER HOUR\tSPOT IN STOCK\n")
		for _, o := range p.Renting.Offers {
			printf(w, "%s\t%d x %s\t%d GB\t%s\t%s\t%s\t%s\n", o.Type, o.GPUs, o.GPU, o.VRAMGB, show.price(o.Price), stock(o.Stock, o.StockElsewhere), show.price(o.SpotPrice), stock(o.SpotStock, o.SpotStockElsewhere))
		}
		if location := p.Renting.Location; location != "" {
			printf(w, "\nthe shared volume can only be used in %s\n", location)
		}
	})
}

// Run prints what the leader last read, so it also works while Verda is unreachable.
func (*rentList) Run(ctx context.Context, a Agent, v status.View) error {
	p, err := order(ctx, a, status.Order{})
	if err != nil {
		return err
	}
	r, show := p.Renting, amounts(p.Costs.Display)
	return a.Show(r, func(w io.Writer) {
		printf(w, "renting\t%s\n", describeRenting(r))
		if r.On && r.TargetWait != 0 {
			printf(w, "target wait\t%s\n", strings.TrimSuffix(fmt.Sprintf("%s. %s", time.Duration(r.TargetWait)*time.Second, r.TargetNote), ". "))
		}
		if p.Costs.Budget.IsSet() {
			printf(w, "budget\t%s\n", show.budget(p.Costs))
		}
		if r.Checked > 0 {
			printf(w, "prepaid balance\t%s\naccount last checked\t%s\n", show.sums(r.Balance), clock(v.TimeZone(), r.Checked))
		}
		if r.Deployment != "" {
			printf(w, "replicas\t%d\n", r.Replicas)
		}
		section(w, "NEEDED\tREASON", r.Wanted, func(m status.WantedMachine) string { return cmp.Or(m.Name, "(not rented yet)") + "\t" + m.Words })
		section(w, "MACHINE\tTYPE\tPER HOUR\tRENTED\tSTATE\tNOTE", r.Machines, func(m status.RentedMachine) string {
			return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", m.Name, m.Type, show.price(m.Price), clock(v.TimeZone(), m.Requested), screen.RentalState(v, m))
		})
		failed := slices.DeleteFunc(slices.Clone(r.Machines), func(m status.RentedMachine) bool { return m.Failure == "" })
		section(w, "FAILURES", failed, func(m status.RentedMachine) string {
			return strings.ReplaceAll(strings.TrimSpace(m.Name+": "+m.Failure+"\n"+m.Log), "\n", "\n  ")
		})
		others := slices.DeleteFunc(slices.Clone(r.Account), func(item status.AccountItem) bool { return item.Machine != "" })
		section(w, "NOT MANAGED BY THE WORKSHOP\tKIND\tSTATE\tPER HOUR", others, func(item status.AccountItem) string {
			return fmt.Sprintf("%s\t%s\t%s\t%s", item.Name, item.Kind, cmp.Or(item.Status, "-"), show.price(item.Price))
		})
		section(w, "PROBLEMS", r.Problems, func(problem status.Problem) string {
			return strings.TrimSuffix(problem.What+"\n  -> "+problem.Cure, "\n  -> ")
		})
	})
}

// printf ignores write errors: a closed terminal must not stop a machine from being deleted.
func printf(w io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(w, format, args...) }

// section prints a table, unless it has no rows.
func section[T any](w io.Writer, head string, rows []T, line func(T) string) {
	if len(rows) > 0 {
		printf(w, "\n%s\n", head)
	}
	for _, row := range rows {
		printf(w, "%s\n", line(row))
	}
}

func describeRenting(r status.Renting) string {
	switch {
	case !r.Connected:
		return "unavailable: connect Verda on the dashboard's Connections page, or set COMFYUME_VERDA_CLIENT_ID and COMFYUME_VERDA_CLIENT_SECRET on every queue server"
	case !r.On:
		return "off"
	case r.Deployment != "":
		return fmt.Sprintf("on: up to %d x %s (serverless)", r.MaxMachines, r.Deployment)
	}
	types := slices.Clone(r.Types)
	if r.MaxPrice.Hour > 0 {
		types = append(types, "any GPU that fits, for at most "+status.Money(r.MaxPrice.Hour, r.MaxPrice.Currency)+" per hour")
	}
	words := fmt.Sprintf("on: up to %d x %s", r.MaxMachines, strings.Join(types, " or "))
	if r.Spot {
		words += " (spot)"
	}
	if r.Containers {
		words += ", as containers"
	} else if r.Image != "" {
		words += ", with the image " + r.Image
	}
	if i := slices.IndexFunc(r.Account, func(item status.AccountItem) bool { return item.ID == r.Volume }); i >= 0 {
		words += ", with the shared volume " + r.Account[i].Name
	}
	return words
}
