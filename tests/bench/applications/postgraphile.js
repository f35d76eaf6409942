// PostGraphile on shop.sql, for applications.pl. For each line "SECONDS WRITES_A_SECOND" of its input, it answers 40 queries a second
// beside those writes, and prints a line. The queries are the same in each run.
"use strict";
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { graphql } = require("graphql");
const { Pool } = require("pg");
const { createPostGraphileSchema, withPostGraphileContext } = require("postgraphile");

const QUERIES_A_SECOND = 40;
const pgPool = new Pool({ idleTimeoutMillis: 0 });

/** @type {((n: number) => string)[]} */
const queries = [
    (n) => `{ productById(id: ${n}) { name price } }`,
    () => "{ allProducts(first: 20, orderBy: PRICE_DESC) { totalCount nodes { name price } } }",
    () => `{ allSales(first: 20, orderBy: AMOUNT_DESC, condition: { state: "open" }) {
        totalCount nodes { amount productByProductId { name } } } }`,
    (n) => `{ searchProducts(word: "${100 + (n % 900)}", first: 20) { nodes { name price } } }`,
];

/** @param {number} n */
function mutation(n) {
    const sale = `{ tenant: ${n % 20}, productId: ${n}, amount: 1, state: "open" }`;
    return `mutation { createSale(input: { sale: ${sale} }) { sale { id } } }`;
}

/**
 * Starts requests at a fixed rate, whether or not the earlier ones are answered.
 * @param {import("graphql").GraphQLSchema} schema
 * @param {number} seconds
 * @param {number} rate
 * @param {(n: number) => string} text
 */
function request(schema, seconds, rate, text) {
    return Array.from({ length: seconds * rate }, async (_, i) => {
        await sleep((1000 * i) / rate);
        const login = 1 + (i % 2000);
        const pgSettings = { role: "shop_user", "jwt.claims.login": login };
        const { errors } = await withPostGraphileContext({ pgPool, pgSettings }, (context) =>
            graphql(schema, text(login), null, context),
        );
        if (errors) throw errors[0];
    });
}

/** @returns {Promise<void>} */
async function main() {
    const schema = await createPostGraphileSchema(pgPool, "shop");
    for await (const line of createInterface({ input: process.stdin })) {
        const [seconds, writes] = line.split(" ").map(Number);
        await Promise.all([
            ...request(schema, seconds, QUERIES_A_SECOND, (n) => queries[n % queries.length](n)),
            ...request(schema, seconds, writes, mutation),
        ]);
        console.log("done");
    }
    await pgPool.end();
}

main().catch((error) => {
    console.error(error);
    process.exit(1);
});
