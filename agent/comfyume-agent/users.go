package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
	"golang.org/x/term"
)

type userCommands struct {
	Ls userList `cmd:"" help:"List who may sign in."`
	people.Commands
	Passwd  userPasswd  `cmd:"" help:"Set a password, read from standard input; if it is empty, one is made and printed once."`
	Disable userDisable `cmd:"" help:"Block a person; their work stays."`
	Link    userLink    `cmd:"" help:"Make a link that signs a person in once, at any gateway."`
	Token   userToken   `cmd:"" help:"Make, list or revoke tokens with which a person's programs sign in."`
	Signout userSignout `cmd:"" help:"Sign a person out everywhere: browsers, links, tokens. The password still works."`
}

type userList struct{}

func (*userList) Run(ctx context.Context, c *client) error {
	var list admin.UserList
	if err := c.get(ctx, "/api/users", nil, &list); err != nil {
		return err
	}
	return c.show(list, func(w io.Writer) {
		fmt.Fprintln(w, "USER\tNAME\tSTATE\tRUNNING\tWAITING\tFILES\tLAST ERROR")
		for _, p := range list.Users {
			state := "away"
			switch {
			case p.Disabled:
				state = "blocked"
			case p.Online > 0:
				state = "online"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\n", p.Name, screen.Called(p), state, p.Running, p.Waiting, screen.Files(p), screen.Dash(p.Error))
		}
	})
}

type userPasswd struct {
	Name string `arg:"" help:"Whose."`
}

func (u *userPasswd) Run(ctx context.Context, c *client) error {
	password, err := readPassword(c.terminal, u.Name)
	if err != nil {
		return err
	}
	var made status.NewUser
	if err := c.post(ctx, person(u.Name, "password"), nil, status.NewUser{Password: password}, &made); err != nil {
		return err
	}
	if made.Password != "" || c.json {
		return c.told(made, "%s:%s", made.Name, made.Password)
	}
	fmt.Fprintf(c.err, "the password of %s is changed\n", u.Name)
	return nil
}

// readPassword takes one line; a terminal is asked without echo.
func readPassword(t *terminal, name string) (string, error) {
	if f, ok := t.in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintf(t.err, "new password for %s (leave empty to have one made): ", name)
		b, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(t.err)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		return string(b), nil
	}
	line, err := bufio.NewReader(t.in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return strings.TrimRight(line, "\r\n"), nil
}

type userDisable struct {
	Name cluster.User `arg:"" help:"Whom."`
	Undo bool         `help:"Unblock them."`
}

func (u *userDisable) Run(ctx context.Context, c *client) error {
	verb, word := status.DisablePerson, "blocked"
	if u.Undo {
		verb, word = status.EnablePerson, "unblocked"
	}
	return c.done(ctx, status.Action{Verb: verb, User: u.Name}, map[string]any{"name": u.Name, "disabled": !u.Undo}, "%s is %s", u.Name, word)
}
