package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
)

type userLink struct {
	Names []string      `arg:"" optional:"" name:"username" help:"Usernames."`
	All   bool          `help:"Create a link for every user who can sign in."`
	TTL   time.Duration `name:"ttl" default:"24h" help:"How long the link is valid."`
}

// Validate asks for one of both.
func (u *userLink) Validate() error {
	if (len(u.Names) == 0) != u.All {
		return errors.New("specify either usernames or --all")
	}
	return nil
}

func (u *userLink) Run(ctx context.Context, c *client) error {
	if u.All {
		var list admin.UserList
		if err := c.get(ctx, "/api/users", nil, &list); err != nil {
			return err
		}
		for _, p := range list.Users {
			if !p.Disabled {
				u.Names = append(u.Names, string(p.Name))
			}
		}
	}
	for _, name := range u.Names {
		var p admin.Pass
		if err := c.post(ctx, person(name, "link"), ttl(u.TTL), nil, &p); err != nil {
			return err
		}
		if err := c.told(p, "%s %s", p.Name, p.URL); err != nil {
			return err
		}
	}
	if !c.json {
		fmt.Fprintf(c.err, "each link works once and expires in %s; the user's earlier links no longer work\n", typed.FormatDuration(u.TTL))
	}
	return nil
}

type userToken struct {
	Name string        `arg:"" name:"username" help:"Username."`
	TTL  time.Duration `name:"ttl" default:"720h" help:"How long the API token is valid."`
	List bool          `name:"ls" help:"List the user's active API tokens instead of creating one."`
	End  string        `placeholder:"ID" help:"Revoke the API token with this ID instead of creating one."`
}

func (u *userToken) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	switch {
	case u.List:
		return u.list(ctx, c, zone)
	case u.End != "":
		if err := c.post(ctx, person(u.Name, "signout"), url.Values{"token": {u.End}}, nil, nil); err != nil {
			return err
		}
		return c.told(map[string]any{"name": u.Name, "ended": u.End}, "revoked API token %s for %s", u.End, u.Name)
	}
	var p admin.Pass
	if err := c.post(ctx, person(u.Name, "token"), ttl(u.TTL), nil, &p); err != nil {
		return err
	}
	if err := c.told(p, "%s", p.Token); err != nil || c.json {
		return err
	}
	fmt.Fprintf(c.err, "send this token in the HTTP header 'Authorization: Bearer TOKEN'; it is valid until %s\n", zone.Stamp(p.Until, time.DateTime))
	return nil
}

func (u *userToken) list(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var list admin.TokenList
	if err := c.get(ctx, person(u.Name, "token"), nil, &list); err != nil {
		return err
	}
	return c.show(list, func(w io.Writer) {
		fmt.Fprintln(w, "ID\tVALID UNTIL")
		for _, p := range list.Tokens {
			fmt.Fprintf(w, "%s\t%s\n", p.ID, zone.Stamp(time.UnixMilli(p.Until), time.DateTime))
		}
	})
}

type userSignout struct {
	Name string `arg:"" name:"username" help:"Username."`
}

func (u *userSignout) Run(ctx context.Context, c *client) error {
	if err := c.post(ctx, person(u.Name, "signout"), nil, nil, nil); err != nil {
		return err
	}
	return c.told(map[string]any{"name": u.Name, "signed_out": true}, "signed %s out of all browsers and revoked their sign-in links and API tokens; their password still works", u.Name)
}

func person(name, what string) string { return "/api/users/" + url.PathEscape(name) + "/" + what }

func ttl(d time.Duration) url.Values { return url.Values{"ttl": {d.String()}} }
