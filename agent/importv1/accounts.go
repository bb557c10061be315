package importv1

import (
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/status"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Begin asks POST /api/import/v1 for the predecessor's accounts, if any, and for
// what an import has to know.
type Begin struct {
	Htpasswd string           `json:"htpasswd,omitempty"` // the whole file
	Accounts []status.NewUser `json:"accounts,omitempty"` // of the .env; where both name somebody, the file counts
	DryRun   bool             `json:"dry_run,omitempty"`
}

// Account says what became of one of the predecessor's accounts.
type Account struct {
	Name  cluster.User `json:"name"`
	State AccountState `json:"state"`
	Why   string       `json:"why,omitempty"`
}

// AccountState is what became of an account.
type AccountState string

// The states.
const (
	Made    AccountState = "made"
	Already AccountState = "already" // with the same password
	Stays   AccountState = "kept"    // with another password, which stays
	Left    AccountState = "left"    // by rule: the instructor's, or one that was removed
	Refused AccountState = "refused" // it cannot be one here
)

// Ready answers a Begin.
type Ready struct {
	People   []cluster.User `json:"people"` // who has an account now, or would have
	Accounts []Account      `json:"accounts"`
	Room     int64          `json:"room"` // bytes that may be stored here before the disk counts as full

	Instructor cluster.User `json:"instructor,omitempty"` // the owner of My ComfyUI
	QueueMode  string       `json:"queue_mode,omitempty"` // empty until someone chooses one
	Imported   []string     `json:"imported,omitempty"`   // the items that earlier imports recorded
	CanRecord  bool         `json:"can_record,omitempty"` // false until every server has been upgraded
}

// MaxBegin bounds a Begin, in bytes: an htpasswd file and a .env.
const MaxBegin = 4 << 20

// Accounts enters the people of a Begin, with a password from the .env or a hash from the
// htpasswd file, and answers with what became of each. With in.DryRun nothing is entered.
func (im *Import) Accounts(ctx context.Context, in Begin) ([]Account, error) {
	given := map[cluster.User]accounts.Account{}
	rows, err := signin.ReadHtpasswd(strings.NewReader(in.Htpasswd))
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		given[r.Name] = accounts.Account{Hash: r.Hash}
	}
	for _, u := range in.Accounts {
		given[u.Name] = accounts.Account{Password: config.Secret(u.Password), Hash: given[u.Name].Hash}
	}
	out := []Account{}
	for _, u := range accounts.SortedUsers(given) {
		acc, err := im.account(ctx, u, given[u], in.DryRun)
		if err != nil {
			return nil, err
		}
		out = append(out, acc)
	}
	return out, nil
}

func removedSince(u cluster.User) string {
	return "removed or archived since an earlier import; to bring them back, " + cure.AddUserAndAgain.Say(u)
}

// account makes one account unless there is one. The file of hashes is what the
// old door asked, so it counts before the .env.
func (im *Import) account(ctx context.Context, u cluster.User, acc accounts.Account, dry bool) (Account, error) {
	out := Account{Name: u, State: Made}
	if err := config.CheckName(u, im.Instructor); err != nil {
		out.State, out.Why = Refused, cluster.MessageOf(err)
		if u == im.Instructor {
			out.State, out.Why = Left, "this is the instructor's username; its password is set by ADMIN_PASSWORD"
		}
		return out, nil
	}
	var have people.Person
	known := false
	im.Machine.People(func(t *people.Table) { have, known = t.Person(u) })
	if known {
		out.State = Stays
		if acc.Hash == have.Hash || acc.Password != "" && signin.Verify(have.Hash, string(acc.Password)) {
			out.State = Already
		}
		return out, nil
	}
	if slices.Contains(im.Machine.Settings().Imported, state.ImportedAccount(u)) {
		out.State, out.Why = Left, removedSince(u)
		return out, nil
	}
	if acc.Hash != "" && acc.Password != "" && !signin.Verify(acc.Hash, string(acc.Password)) {
		out.Why = "the .env and htpasswd files have different passwords; the htpasswd file takes precedence"
	}
	if dry {
		return out, nil
	}
	if acc.Hash == "" {
		var err error
		if acc.Hash, err = signin.HashPassword(string(acc.Password)); err != nil {
			out.State, out.Why = Refused, cluster.MessageOf(err)
			return out, nil
		}
	}
	_, err := im.commit(ctx, &people.Put{Name: u, Hash: acc.Hash, IfAbsent: true})
	if cluster.CodeOf(err) == cluster.Conflict { // somebody made it meanwhile
		out.State, err = Stays, nil
	}
	return out, err
}
