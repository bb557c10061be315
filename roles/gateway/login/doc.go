// Package login says who asks, and is the pages on which people sign in and out: with a
// password, a link or a program's token, and one tab of the dashboard by itself. It
// promises that another site's page cannot sign anybody in. It refuses to know how a
// proof is made: that is signin's.
package login
