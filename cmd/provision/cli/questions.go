package cli

import (
	"bufio"
	"cmp"
	"context"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/term"
)

// question is a question of a command that writes files. A flag with the same meaning answers it too.
// T collects the answers.
type question[T any] struct {
	// ask is empty if there is only the flag.
	flag, help, ask string
	// propose returns the likely answer. It is nil if there is none.
	propose func(*T) string
	// required means that the proposal is only taken if a person accepts it.
	required bool
	// explain returns lines that a person needs to answer. It may be nil.
	explain func(*T) []string
	// set checks an answer and notes it.
	set func(answers *T, answer string) error
	// setSecret is used instead of set if a person types the answer, which is then not shown. It is nil
	// if the answer is not secret.
	setSecret func(answers *T, secret string) error
	// known returns true if the question need not be asked. Its flag still counts. It may be nil.
	known func(*T) bool
}

// noneAnswer is the answer for a value that is left out.
const noneAnswer = "none"

func unlessNone(answer string) string {
	if answer == noneAnswer {
		return ""
	}
	return answer
}

func addQuestionFlags[T any](flags *pflag.FlagSet, questions []question[T]) {
	for _, q := range questions {
		flags.String(q.flag, "", q.help)
	}
}

// askQuestions has each question answered by its flag or by a person. Without a terminal, it takes the
// likely answers.
func askQuestions[T any](ctx context.Context, a *app, questions []question[T], answers *T, flags *pflag.FlagSet) error {
	lines := bufio.NewReader(a.in)
	for _, q := range questions {
		answer := ""
		if q.propose != nil {
			answer = q.propose(answers)
		}
		switch flag := flags.Lookup(q.flag); {
		case flag.Changed:
			answer = flag.Value.String()
		case q.ask == "" || q.known != nil && q.known(answers):
			continue
		case a.terminal:
			if err := q.askUntilSet(ctx, a, answers, answer, lines); err != nil {
				return err
			}
			continue
		case q.required:
			return usageError("there is no terminal to prompt on, so pass --%s: %s", q.flag, q.help)
		}
		if err := q.set(answers, answer); err != nil {
			return usageError("--%s: %v", q.flag, err)
		}
	}
	return nil
}

// askUntilSet repeats a question until the answer is possible.
func (q question[T]) askUntilSet(ctx context.Context, a *app, answers *T, proposed string, lines *bufio.Reader) error {
	set := q.set
	if q.setSecret != nil {
		set = q.setSecret
	}
	if q.explain != nil {
		for _, line := range q.explain(answers) {
			say(a.errOut, "%s\n", line)
		}
	}
	for {
		answer, err := a.ask(ctx, q.ask, q.setSecret != nil, proposed, lines)
		if err != nil {
			return err
		}
		if err = set(answers, cmp.Or(answer, proposed)); err == nil {
			return nil
		}
		say(a.errOut, "  %v\n", err)
	}
}

// ask prints a question and waits for the answer.
func (a *app) ask(ctx context.Context, text string, hidden bool, proposed string, lines *bufio.Reader) (string, error) {
	if terminal := terminalOf(a.in); hidden && terminal != nil {
		// After Ctrl-C, nobody waits for the read that would switch the echo on again.
		if state, err := term.GetState(int(terminal.Fd())); err == nil {
			defer func() { _ = term.Restore(int(terminal.Fd()), state) }()
		}
	}
	say(a.errOut, "%s", text)
	if proposed != "" {
		say(a.errOut, " [%s]", proposed)
	}
	say(a.errOut, " ")
	type reply struct {
		text string
		err  error
	}
	answered := make(chan reply, 1)
	go func() { // a read cannot be interrupted, so the command does not wait for it to end
		if terminal := terminalOf(a.in); hidden && terminal != nil {
			secret, err := term.ReadPassword(int(terminal.Fd()))
			say(a.errOut, "\n")
			answered <- reply{string(secret), err}
			return
		}
		line, err := lines.ReadString('\n')
		answered <- reply{strings.TrimSpace(line), err}
	}()
	select {
	case r := <-answered:
		if r.err != nil {
			return "", &statusError{exitInterrupted, "no answer: nothing was written"}
		}
		return r.text, nil
	case <-ctx.Done():
		return "", &statusError{exitInterrupted, "interrupted: nothing was written"}
	}
}
