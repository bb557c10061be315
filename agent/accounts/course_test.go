package accounts

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func TestArchivedAccountsReturnOnlyWithANewPassword(t *testing.T) {
	o := newOneNode()
	given := func(ann, bob config.Secret) config.Config {
		return config.Config{StateDir: t.TempDir(), AdminPassword: "admin password", Participants: map[cluster.User]config.Secret{"ann": ann, "bob": bob}}
	}
	hash, err := signin.HashPassword("first course")
	if err != nil {
		t.Fatal(err)
	}
	archived := course.Archived{Backup: "backup", Key: "key"}
	for _, u := range []cluster.User{"ann", "bob"} {
		o.do(t, &people.Put{Name: u, Hash: hash})
		o.do(t, &people.Given{Name: u, Hash: hash})
	}
	o.do(t, &course.End{})
	records, fingerprint := o.machine.CourseRecords()
	for _, r := range records {
		archived.People = append(archived.People, course.Participant{User: r.User, Record: cluster.Ref(fingerprint)})
	}
	o.do(t, &course.Archive{Course: archived, Fingerprint: fingerprint})

	enter(t, o, given("first course", "second course"))
	if _, back := o.person("ann"); back {
		t.Error("a former participant's password created an account in the next course")
	}
	if !o.signsIn(t, "bob", "second course") {
		t.Error("a new password didn't create an account")
	}
}
