// Package accounts enters the participants and the instructor that a node was given, by the
// environment or a htpasswd file, into the workshop, or makes them. It promises that a
// password which somebody changed stays changed until the given one changes too, that who was
// removed stays so until a person adds them, at every gateway, and that made passwords lie in
// the state folder alone.
package accounts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"golang.org/x/sync/errgroup"
)

// Files of the accounts in the state folder, both 0600.
const (
	CredentialsFile = "credentials"   // NAME:PASSWORD of what we made ourselves
	AppliedFile     = "accounts-seen" // the hash we last entered for each given account
)

// retry is the pause after a try that failed, retell that of a note.
const (
	retry  = 200 * time.Millisecond
	retell = time.Second
)

// Accounts turns what was given (environment, htpasswd file, or nothing) into
// rows of the people table. A password that was changed later, by hand, stays
// changed until the given one changes too.
type Accounts struct {
	dir     string
	cfg     *config.Config
	propose cluster.Proposer
	tables  Tables
	log     *slog.Logger

	untold []cluster.Command // see tell

	mu   sync.Mutex
	made map[cluster.User]config.Secret // as in credentialsFile
	done error                          // why the accounts are not there, nil once they are
}

// Tables is where accounts stand; state.Machine is one.
type Tables interface {
	People(func(*people.Table))
	Settings() state.Settings
}

// New reads what accounts the settings give and those that this node made before. Nothing is
// entered until Run.
func New(cfg *config.Config, p cluster.Proposer, tables Tables, log *slog.Logger) (*Accounts, error) {
	a := &Accounts{dir: cfg.StateDir, cfg: cfg, propose: p, tables: tables, log: log, made: map[cluster.User]config.Secret{}}
	a.done = cluster.Errorf(cluster.Unavailable, "accounts are still being set up")
	if err := a.readMade(); err != nil {
		return nil, err
	}
	_, err := a.given() // what is wrong with it is said at once
	return a, err
}

// Prepared is nil once everybody who was given can sign in.
func (a *Accounts) Prepared() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.done
}

// Passwords are those that this node made, by name.
func (a *Accounts) Passwords() map[cluster.User]config.Secret {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.made)
}

// Run enters the accounts, trying again until it worked, and then waits.
func (a *Accounts) Run(ctx context.Context) error {
	nextWarning := time.Now().Add(soon)
	for {
		try, cancel := context.WithTimeout(ctx, enterWithin+time.Duration(a.many())*hashWithin)
		err := a.enter(try)
		cancel()
		a.mu.Lock()
		a.done = err
		a.mu.Unlock()
		if err == nil {
			a.tell(ctx)
			<-ctx.Done()
			return nil
		}
		if ctx.Err() != nil {
			return nil
		}
		level := slog.LevelDebug // a node that has just started has no leader yet
		if time.Now().After(nextWarning) {
			level, nextWarning = slog.LevelWarn, time.Now().Add(time.Minute)
		}
		a.log.Log(ctx, level, "could not set up the accounts; retrying", "err", err)
		select {
		case <-time.After(retry):
		case <-ctx.Done():
			return nil
		}
	}
}

// tell notes in the table which passwords were given, so that no other gateway with the same
// settings enters one anew that was changed since. Nodes of before level 6 know no such note:
// it waits until they are gone, for a second in a new workshop.
func (a *Accounts) tell(ctx context.Context) {
	for len(a.untold) > 0 && ctx.Err() == nil {
		if out, err := a.propose.Propose(ctx, a.untold...); err == nil || out.Index > 0 { // who was removed meanwhile needs none
			return
		}
		select {
		case <-time.After(retell):
		case <-ctx.Done():
		}
	}
}

// Account is what a person shall sign in with: a password, or its hash.
type Account struct {
	Password config.Secret
	Hash     string
}

// given lists the accounts of the settings; none means that they are made.
func (a *Accounts) given() (map[cluster.User]Account, error) {
	out := map[cluster.User]Account{}
	if a.cfg.HTPasswd != "" {
		f, err := os.Open(a.cfg.HTPasswd)
		if err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "cannot read the htpasswd file: %v", err)
		}
		defer f.Close()
		rows, err := signin.ReadHtpasswd(f)
		if err != nil {
			return nil, err
		}
		if len(rows) == 0 {
			return nil, cluster.Errorf(cluster.Invalid, "the htpasswd file has no users; add some with htpasswd -B FILE NAME, or start without the file")
		}
		for _, r := range rows {
			out[r.Name] = Account{Hash: r.Hash}
		}
	}
	for name, password := range a.cfg.Participants {
		out[name] = Account{Password: password}
	}
	for name := range out {
		if err := config.CheckName(name, cluster.User(a.cfg.AdminUsername)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// makeMissing completes the credentials file with passwords for names that
// have none.
func (a *Accounts) makeMissing(names []cluster.User) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := len(a.made)
	for _, u := range names {
		switch {
		case a.made[u] != "":
		case string(u) == a.cfg.AdminUsername: // who copies it
			a.made[u] = config.Secret(signin.GeneratePassword())
		default:
			a.made[u] = config.Secret(passphrase.New())
		}
	}
	if len(a.made) == before {
		return nil
	}
	path := filepath.Join(a.dir, CredentialsFile)
	a.log.Info("generated passwords", "file", path, "count", len(a.made)-before)
	return a.writeMade()
}

// unmake forgets passwords that another node was faster to set, or whose people were
// removed. The lock is not held.
func (a *Accounts) unmake(names []cluster.User) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range names {
		delete(a.made, u)
	}
	return a.writeMade()
}

func (a *Accounts) writeMade() error {
	var out bytes.Buffer
	out.WriteString("# Usernames and initial passwords generated by comfyume-agent. Keep this file secret.\n# Later password changes are not recorded here.\n")
	for _, u := range SortedUsers(a.made) {
		fmt.Fprintf(&out, "%s:%s\n", u, string(a.made[u]))
	}
	return folder.Write(filepath.Join(a.dir, CredentialsFile), out.Bytes())
}

func (a *Accounts) readMade() error {
	b, err := os.ReadFile(filepath.Join(a.dir, CredentialsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("could not read the generated passwords file: %w", err)
	}
	for line := range strings.Lines(string(b)) {
		if name, password, ok := strings.Cut(strings.TrimSpace(line), ":"); ok && !strings.HasPrefix(name, "#") {
			a.made[cluster.User(name)] = config.Secret(password)
		}
	}
	return nil
}

// enterWithin bounds one try, with hashWithin for each account: 200 passwords are half a
// minute's work for a busy machine. soon is how long failing is nothing to speak of.
const (
	enterWithin = 30 * time.Second
	hashWithin  = 2 * time.Second
	soon        = 5 * time.Second
)

// many is how many accounts there may be to enter.
func (a *Accounts) many() int {
	given, err := a.given()
	if err != nil {
		return 0 // enter says so
	}
	return max(len(given), a.cfg.Users)
}

// enter proposes what the table lacks.
func (a *Accounts) enter(ctx context.Context) error {
	// A table that is still being read from the log would look empty, and a
	// password that was set by hand would be overwritten by the given one: what is
	// proposed first returns when everything before it has been applied here.
	if _, err := a.propose.Propose(ctx, &state.Noop{}); err != nil {
		return fmt.Errorf("could not sync the workshop data: %w", err)
	}
	given, err := a.given()
	if err != nil {
		return err
	}
	seen, err := a.readSeen()
	if err != nil {
		return err
	}
	rows := map[cluster.User]string{} // what was given for them last, at any gateway
	a.tables.People(func(t *people.Table) {
		for _, p := range t.People() {
			rows[p.Name] = cmp.Or(p.Given, seen[p.Name]) // builds of level 5 noted it here alone
		}
	})
	if err := a.enterInstructor(ctx, seen); err != nil {
		return err
	}
	if len(given) == 0 {
		return a.enterMade(ctx, rows)
	}
	archived := a.archived()
	for u, last := range archived {
		rows[u] = cmp.Or(last, seen[u])
	}
	due, err := a.changed(ctx, given, rows, archived)
	if err == nil && len(due) > 0 {
		var hashes map[cluster.User]string
		if hashes, err = a.put(ctx, due, false); err == nil {
			maps.Copy(seen, hashes)
			err = a.writeSeen(seen)
		}
	}
	a.tables.People(func(t *people.Table) {
		a.untold = nil
		for u := range given {
			_, entered := due[u]
			if p, _ := t.Person(u); seen[u] != "" && (entered || p.Given == "") {
				a.untold = append(a.untold, &people.Given{Name: u, Hash: seen[u]})
			}
		}
	})
	return err
}

// removed reports whether a username must not be added from settings: it was removed, or is an assistant's.
func (a *Accounts) removed(u cluster.User) (gone bool) {
	a.tables.People(func(t *people.Table) {
		_, assistant := t.Assistant(u)
		gone = assistant || t.Gone(u)
	})
	return gone
}

// archived returns the usernames of archived courses, each with the hash that was last given for it.
// The same password must not let a former participant back in, but a new one creates an empty account.
func (a *Accounts) archived() map[cluster.User]string {
	out := map[cluster.User]string{}
	if tables, ok := a.tables.(interface{ Course() course.Table }); ok {
		current := tables.Course()
		a.tables.People(func(t *people.Table) {
			for _, p := range t.Snapshot().Gone {
				if current.WasArchived(p) {
					out[p.Name] = p.Given
				}
			}
		})
	}
	return out
}

// changed are the given accounts that are not in the table, or were given with
// another password since they were last entered.
func (a *Accounts) changed(ctx context.Context, given map[cluster.User]Account, rows, archived map[cluster.User]string) (map[cluster.User]Account, error) {
	due := map[cluster.User]Account{}
	var mu sync.Mutex // of due, while the checks run side by side
	check, ctx := errgroup.WithContext(ctx)
	check.SetLimit(runtime.NumCPU())
	for u, acc := range given {
		check.Go(func() error {
			_, reusable := archived[u]
			if last, there := rows[u]; ctx.Err() == nil && (!there || !acc.is(last)) && (reusable || !a.removed(u)) {
				mu.Lock()
				due[u] = acc
				mu.Unlock()
			}
			return ctx.Err()
		})
	}
	return due, check.Wait()
}

// enterMade makes accounts when nobody gave any, on the first gateway of a
// workshop. A later one finds them in the table and does not know the passwords.
func (a *Accounts) enterMade(ctx context.Context, rows map[cluster.User]string) error {
	var names []cluster.User
	for i := range a.cfg.Users {
		names = append(names, cluster.User(fmt.Sprintf("%s%03d", a.cfg.UserPrefix, i+1)))
	}
	names = slices.DeleteFunc(names, a.removed)
	if tables, ok := a.tables.(*state.Machine); ok { // Recovered work waits for its owner's account.
		names = slices.DeleteFunc(names, func(u cluster.User) bool { _, exists := rows[u]; return !exists && tables.HoldsWork(u) })
	}
	if gone := slices.DeleteFunc(SortedUsers(a.Passwords()), func(u cluster.User) bool { return !a.removed(u) }); len(gone) > 0 {
		if err := a.unmake(gone); err != nil {
			return err
		}
	}
	ours := a.Passwords()
	if len(rows) > 0 && !slices.ContainsFunc(names, func(u cluster.User) bool { return ours[u] != "" }) {
		return nil
	}
	if err := a.makeMissing(names); err != nil {
		return err
	}
	due := map[cluster.User]Account{}
	for u, p := range a.Passwords() {
		if _, there := rows[u]; string(u) != a.cfg.AdminUsername && !there {
			due[u] = Account{Password: p}
		}
	}
	if len(due) == 0 {
		return nil
	}
	hashes, err := a.put(ctx, due, true)
	if err != nil && cluster.CodeOf(err) != cluster.Conflict {
		return err
	}
	var lost []cluster.User
	a.tables.People(func(t *people.Table) {
		for u, h := range hashes {
			if p, ok := t.Person(u); ok && p.Hash != h {
				lost = append(lost, u)
			}
		}
	})
	if len(lost) == 0 {
		return nil
	}
	return a.unmake(lost) // another gateway made them at the same moment
}

// enterInstructor makes the table hold the instructor's password: the given one
// when it has changed, or one that is made once for the whole workshop.
func (a *Accounts) enterInstructor(ctx context.Context, seen map[cluster.User]string) error {
	name := cluster.User(a.cfg.AdminUsername)
	stands := a.tables.Settings().Instructor
	password := a.cfg.AdminPassword
	switch {
	case password != "" && stands != "" && signin.Verify(seen[name], string(password)):
		return nil
	case password != "" && signin.Verify(stands, string(password)): // Setting it again would sign the instructor out.
		seen[name] = stands
		return a.writeSeen(seen)
	case password == "" && stands != "":
		return nil
	case password == "":
		if err := a.makeMissing([]cluster.User{name}); err != nil {
			return err
		}
		password = a.Passwords()[name]
	}
	hash, err := signin.HashPassword(string(password))
	if err != nil {
		return fmt.Errorf("could not hash the instructor's password: %w", err)
	}
	var change []cluster.Command
	if stands != "" { // The old password could open My ComfyUI.
		change = append(change, &people.EndPass{Name: config.OwnName(name), All: true})
	}
	change = append(change, &state.SetInstructor{Hash: hash, IfAbsent: a.cfg.AdminPassword == ""})
	if stands != "" && seen[name] == "" && a.Passwords()[name] == "" { // An added gateway's settings may predate a change.
		a.log.Warn("ignoring ADMIN_PASSWORD, because the instructor already has a different password")
	} else if _, err := a.propose.Propose(ctx, change...); err != nil {
		return fmt.Errorf("could not create the instructor's account: %w", err)
	}
	if a.cfg.AdminPassword == "" {
		if a.tables.Settings().Instructor != hash {
			return a.unmake([]cluster.User{name})
		}
		return nil
	}
	seen[name] = hash
	return a.writeSeen(seen)
}

// is reports whether the account is the one that hash was entered for.
func (acc Account) is(hash string) bool {
	if acc.Hash != "" {
		return acc.Hash == hash
	}
	return hash != "" && signin.Verify(hash, string(acc.Password))
}

// put enters accounts in one entry and returns their hashes.
func (a *Accounts) put(ctx context.Context, due map[cluster.User]Account, ifAbsent bool) (map[cluster.User]string, error) {
	begin := time.Now()
	names := SortedUsers(due)
	passwords := make([]string, len(names))
	for i, u := range names {
		passwords[i] = string(due[u].Password)
	}
	hashes, err := signin.HashAll(ctx, passwords, runtime.NumCPU())
	if err != nil {
		return nil, fmt.Errorf("could not hash the passwords: %w", err)
	}
	cmds, out := make([]cluster.Command, len(names)), map[cluster.User]string{}
	for i, u := range names {
		hashes[i] = cmp.Or(due[u].Hash, hashes[i])
		cmds[i], out[u] = &people.Put{Name: u, Hash: hashes[i], IfAbsent: ifAbsent}, hashes[i]
	}
	if _, err := a.propose.Propose(ctx, cmds...); err != nil {
		return out, fmt.Errorf("could not save the accounts: %w", err)
	}
	a.log.Info("accounts saved", "count", len(names), "took", time.Since(begin).Round(time.Millisecond))
	return out, nil
}

func (a *Accounts) writeSeen(seen map[cluster.User]string) error {
	raw, err := json.Marshal(seen)
	if err != nil {
		return fmt.Errorf("could not save the account setup record: %w", err)
	}
	err = folder.Write(filepath.Join(a.dir, AppliedFile), raw)
	if folder.IsFull(err) { // people must be able to sign in and free space
		a.log.Warn("the disk is full, so the configured passwords may be applied again at the next start", "err", err)
		return nil
	}
	return err
}

func (a *Accounts) readSeen() (map[cluster.User]string, error) {
	seen := map[cluster.User]string{}
	b, err := os.ReadFile(filepath.Join(a.dir, AppliedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return seen, nil
	}
	if err != nil {
		return nil, fmt.Errorf("could not read the account setup record: %w", err)
	}
	if err := json.Unmarshal(b, &seen); err != nil {
		// Forgetting costs one more entry of the given passwords, no more.
		a.log.Warn("the account setup record is corrupt; ignoring it and reapplying the configured passwords where needed", "file", AppliedFile)
		return map[cluster.User]string{}, nil
	}
	return seen, nil
}

// SortedUsers are the keys of m in order, never nil.
func SortedUsers[V any](m map[cluster.User]V) []cluster.User {
	out := make([]cluster.User, 0, len(m))
	for u := range m {
		out = append(out, u)
	}
	slices.Sort(out)
	return out
}

// First is the participant to show.
func (a *Accounts) First() cluster.User {
	given, _ := a.given() // what is wrong with it was said by New
	for _, u := range append(SortedUsers(given), SortedUsers(a.Passwords())...) {
		if string(u) != a.cfg.AdminUsername && !a.removed(u) {
			return u
		}
	}
	return "user001"
}
