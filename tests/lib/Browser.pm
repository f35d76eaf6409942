# A headless Chromium, driven by Playwright from npm.
#
#   my $why = Browser->missing and plan skip_all => $why;
#   my $b = Browser->new;
#   $b->run('await page.goto(args.url)', url => $url);
#   my $text = $b->run(q{return await page.locator('h1').textContent()});
#
# `run` runs the body of an async function of page, args, seen (console, requests, dialogs) and require; an exception there dies here.
package Browser;

use strict;
use warnings;
use TestEnv qw($top $build);
use IPC::Open2 qw(open2);
use JSON::PP ();

# The browser takes this name for another host, although it leads to 127.0.0.1.
our $OTHER_HOST = 'other.test';

sub _find
{
    my ($name) = @_;
    return (grep { -x } map { "$_/$name" } split(/:/, $ENV{PATH}), '/usr/bin')[0];
}

# Why there can be no browser; nothing if there can.
sub missing
{
    my @missing = grep { !_find($_) } qw(node chromium);
    push @missing, 'playwright-core' unless -d "$build/page/node_modules/playwright-core";
    return @missing ? "no browser, because this is missing: @missing; 'make deps-page' installs it" : undef;
}

sub new
{
    my ($class) = @_;
    my $self = bless { owner => $$ }, $class;
    $self->{pid} = open2(my $out, my $in, _find('node'), "$top/tests/page/browser.mjs", "$build/page", _find('chromium'));
    @$self{qw(in out)} = ($in, $out);
    $in->autoflush(1);
    $self->{version} = $self->_answer;
    return $self;
}

sub _answer
{
    my ($self) = @_;
    my $line = readline $self->{out};
    die "the browser has ended\n" unless defined $line;
    my $answer = JSON::PP->new->utf8->decode($line);
    die "browser: $answer->{error}\n" if defined $answer->{error};
    return $answer->{value};
}

sub run
{
    my ($self, $code, %args) = @_;
    print { $self->{in} } JSON::PP->new->utf8->encode({ code => $code, args => \%args }), "\n";
    return $self->_answer;
}

# It closes its browser when its input ends.
sub stop
{
    my ($self) = @_;
    return unless $self->{pid} && $self->{owner} == $$;
    local $?;
    close $self->{in};
    waitpid delete $self->{pid}, 0;
}

sub DESTROY { my ($self) = @_; $self->stop }

1;
