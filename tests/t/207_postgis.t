# A database with every extension that the server has (contrib, PostGIS, pgvector): reads go to replicas, and no statement pays for
# an extension that it does not use.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(role_of state_queries);
use Test::More;

my $point = q('SRID=4326;POINT(1 1)'::geometry);
# For each extension: what it needs, and reads.
my %uses = (
    postgis => [
        "CREATE TABLE spot AS SELECT 1 AS id, $point AS geometry; CREATE INDEX ON spot USING gist (geometry)",
        map({ "SELECT $_ FROM spot s" } '*', 'ST_X(s.geometry)', 'ST_AsGeoJSON(s.*)', 'ST_AsText(ST_Transform(geometry, 3857))',
            'ST_Buffer(geometry::geography, 10)', 'ST_Union(geometry), ST_Collect(geometry), ST_MakeLine(geometry), ST_Extent(geometry)',
            'geometry::geometry(Point, 4326)', 'ST_AsMVT(s)',
            # postgis_topology and postgis_raster overload these.
            'ST_SRID(geometry), ST_GeometryType(geometry), GeometryType(geometry)', 'ST_Simplify(geometry, 1)', 'geometry(geometry::geography)',
            'ST_Intersection(geometry, geometry), ST_Intersection(geometry, geometry, 1)'),
        map({ "SELECT id FROM spot $_" } "WHERE ST_DWithin(geometry, $point, 1)", "WHERE ST_Intersects(geometry, $point)",
            'WHERE geometry && ST_MakeEnvelope(0, 0, 2, 2, 4326)', "ORDER BY geometry <-> $point"),
        'SELECT * FROM geometry_columns'
    ],
    postgis_raster => [
        'CREATE TABLE tile AS SELECT ST_MakeEmptyRaster(1, 1, 0, 0, 1) AS r', 'SELECT ST_SRID(r), ST_Width(r) FROM tile WHERE ST_Intersects(r, r)'
    ],
    postgis_topology => ['CREATE TABLE parcel (g topology.topogeometry); GRANT USAGE ON SCHEMA topology TO app'],
    vector => [
        q(CREATE TABLE item AS SELECT '[1,2]'::vector(2) AS v; CREATE INDEX ON item USING hnsw (v vector_l2_ops)),
        q(SELECT * FROM item ORDER BY v <-> '[3,4]' LIMIT 1), q(SELECT avg(v), min(v <=> '[1,1]'::vector(2)) FROM item)
    ],
    btree_gist      => [ 'CREATE INDEX ON doc USING gist (id)', 'SELECT id <-> 1 FROM doc' ],
    citext          => [ '', q(SELECT t::citext LIKE 'A%' FROM doc) ],
    earthdistance   => [ '', 'SELECT earth_box(ll_to_earth(1, 1), 9) @> ll_to_earth(1, 2)' ],
    fuzzystrmatch   => [ '', q(SELECT levenshtein(t, 'a') FROM doc) ],
    hstore          => [ '', q(SELECT 'a=>1'::hstore ? 'a') ],
    intagg          => [ '', 'SELECT int_array_aggregate(id) FROM doc' ],
    intarray        => [ '', q(SELECT sort(ARRAY[id]) @@ '1'::query_int FROM doc) ],
    ltree           => [ '', q(SELECT 'a.b'::ltree ~ 'a.*') ],
    moddatetime     => [ 'CREATE TABLE page (at timestamp); CREATE TRIGGER m BEFORE UPDATE ON page FOR EACH ROW EXECUTE FUNCTION moddatetime(at)', 'TABLE page' ],
    pg_trgm         => [ 'CREATE INDEX ON doc USING gin (t gin_trgm_ops)', q(SELECT similarity(t, 'a') FROM doc WHERE t % 'a') ],
    pgcrypto        => [ '', q(SELECT digest('a', 'sha256'), gen_random_uuid()) ],
    tsm_system_rows => [ '', 'SELECT * FROM doc TABLESAMPLE system_rows (1)' ],
    unaccent        => [ '', 'SELECT unaccent(t) FROM doc' ]);

my $c = TanistCluster->new(replicas => 1, log_statement => 'all');
# Without Debian's second names (postgis-3), and without what needs shared_preload_libraries.
my @extensions = split /\n/, $c->sql('pg1', q(SELECT name FROM pg_available_extensions WHERE name !~ '-3$|^repmgr$|^set_user$' ORDER BY 1));
my %has = map { $_ => 1 } @extensions;
note "extensions: @extensions";
$c->sql('pg1', join('', map { qq(CREATE EXTENSION IF NOT EXISTS "$_" CASCADE;) } @extensions), 'app');
$c->sql('pg1', join(';', 'CREATE TABLE doc (id int, t text, j jsonb, tags text[])', (map { $uses{$_}[0] } grep { $has{$_} } sort keys %uses),
    'GRANT ALL ON ALL TABLES IN SCHEMA public TO app'), 'app');
$c->wait_catchup;

my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', max_lag_bytes => 0, freshness_wait => '10s' } });
$t->start;
$t->wait_current;
my $w = $t->wire;

sub check
{
    my ($sql, $role) = @_;
    my $before = state_queries($c);
    is(role_of($w, $sql), $role, "on the $role: $sql");
    is(state_queries($c), $before, 'and no query of the session follows');
    return;
}
check("SELECT id FROM doc WHERE $_", 'replica') for 'id = 1', q(t LIKE 'a%'), q(t ~ 'a'), q(j @> '{}'), q(tags && '{a}');
check('INSERT INTO doc VALUES (1)', 'primary');
for my $name (sort keys %uses) {
    SKIP: {
        skip "this server has no $name", 1 unless $has{$name};
        my (undef, @reads) = @{ $uses{$name} };
        check($_, 'replica') for @reads;
    }
}
if ($has{postgis}) {
    is($w->value('SHOW postgis.enable_outdb_rasters'), 'off', 'a setting of the library postgis_raster');
    check("INSERT INTO spot VALUES (2, $point)", 'primary');
    is(role_of($w, q(SELECT AddGeometryColumn('none', 'g', 4326, 'POINT', 2) WHERE false)), 'primary', 'a function of PostGIS that writes');
}
if ($has{postgis_topology}) {
    is(role_of($w, $_), 'primary', "a volatile overload: $_")
        for 'SELECT topology.ST_SRID(g) FROM parcel', 'SELECT topology.ST_Simplify(NULL::topology.topogeometry, 1)';
}
is($w->value('SHOW hnsw.ef_search'), '40', 'a setting that is named after an index method') if $has{vector};

$w->terminate;
$t->stop;
done_testing();
