# Tests of the dashboard, in the one browser of a test file.
#
#   my $b = Page::browser();
#   visit($t);    # a daemon of Members.pm; the tab has the token
#   shows('#verdict', 'All is well', 'a name');
package Page;

use strict;
use warnings;
use Browser;
use Exporter qw(import);
use Test::More;

our @EXPORT_OK = qw(accessible click enter lacks shows tab_to text type visit watch watched);

my $b;

sub browser { return $b //= Browser->new }

sub visit
{
    my ($t) = @_;
    return $b->run(q{
        await page.goto(args.url);
        await page.evaluate((token) => sessionStorage.setItem('tanist.token', token), args.token);
        await page.reload();
        await page.locator('#nodes tr.cluster').first().waitFor()}, url => "http://127.0.0.1:$t->{http}{port}/", token => $t->{http}{token});
}

sub text { my ($where) = @_; return $b->run('return await page.locator(args.where).allInnerTexts().then((all) => all.join("\\n"))', where => $where) }
sub click { my ($name) = @_; return $b->run('await page.getByRole("button", { name: args.name, exact: true }).last().click()', name => $name) }

# Waits until no element has this text.
sub lacks
{
    my ($where, $text, $name) = @_;
    my $gone = eval {
        $b->run('await page.locator(args.where).filter({ hasText: args.text }).first().waitFor({ state: "hidden" }); return 1', where => $where, text => $text);
    };
    return ok($gone, $name) || diag("$@", text($where));
}

# Begins to collect every text that the headline has, however briefly. watched() returns them.
sub watch
{
    return $b->run(q{await page.evaluate(() => {
        const head = document.getElementById('verdict');
        window.headlines = new Set();
        new MutationObserver(() => window.headlines.add(head.textContent)).observe(head, { subtree: true, childList: true, characterData: true });
    })});
}
sub watched { return $b->run('return await page.evaluate(() => [...window.headlines].join("\\n"))') }

# Waits until an element of the page has this text.
sub shows
{
    my ($where, $text, $name) = @_;
    my $seen = eval {
        $b->run('await page.locator(args.where).filter({ hasText: args.text }).first().waitFor(); return 1', where => $where, text => $text);
    };
    return ok($seen, $name) || diag("$@", $b->run('return await page.locator("body").innerText()'));
}

sub accessible
{
    my ($name) = @_;
    my $found = $b->run(q{
        await page.evaluate(require('fs').readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8'));
        const { violations } = await page.evaluate('axe.run()');
        return violations.map((v) => `${v.impact}: ${v.id}: ${v.nodes.map((n) => n.target + ' ' + n.failureSummary).join('; ')}`)});
    return is_deeply($found, [], "accessible: $name");
}

# Moves the focus with the tabulator to the element with this name.
sub tab_to
{
    my ($name) = @_;
    my $found = $b->run(q{
        for (let i = 0; i < 60; i++) {
            await page.keyboard.press('Tab');
            const text = await page.evaluate(() => {
                const e = document.activeElement;
                return e === document.body ? '' : e?.getAttribute('aria-label') ?? e?.labels?.[0]?.textContent ?? e?.textContent;
            });
            if (text?.includes(args.name)) return 1;
        }}, name => $name);
    return ok($found, "the keyboard reaches '$name'");
}

sub type { my ($text) = @_; return $b->run('await page.keyboard.type(args.text)', text => $text) }
sub enter { return $b->run('await page.keyboard.press("Enter")') }

1;
